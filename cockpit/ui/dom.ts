// SPDX-License-Identifier: GPL-2.0-or-later
// Views describe elements, and redraw() changes the document to match, so focus, selection and
// input survive. A string always becomes a text node: nothing here parses HTML.

type Props = Record<string, string | number | boolean | undefined | ((event: Event) => void)>;

interface Tag {
	name: string;
	props: Props;
	children: View[];
}

export type View = Tag | string | false | null | undefined | View[];

const SVG_TAGS = new Set(["svg", "path"]);
const drawn = new WeakMap<Node, { key: string; props: Props }>();
let page: () => View = () => null;
let isDue = false;

/** The prop `key` ties an element to its object when a list changes. */
export function h(name: string, props: Props, ...children: View[]): Tag {
	return { name, props, children };
}

/** Empty views keep their place, so that their siblings keep their keys. */
function withKeys(view: View, place: string): [string, Tag | string][] {
	if (Array.isArray(view)) return view.flatMap((child, i) => withKeys(child, `${place}.${i}`));
	if (!view) return [];
	return [[typeof view === "string" ? place : `${view.name} ${view.props.key ?? place}`, view]];
}

function create(view: Tag | string): ChildNode {
	if (typeof view === "string") return document.createTextNode(view);
	if (!SVG_TAGS.has(view.name)) return document.createElement(view.name);
	return document.createElementNS("http://www.w3.org/2000/svg", view.name);
}

function updateProps(element: Element, props: Props) {
	const before = drawn.get(element)?.props ?? {};
	for (const name of Object.keys({ ...before, ...props })) {
		const value = props[name];
		if (name === "key" || value === before[name]) continue;
		if (name.startsWith("on")) Reflect.set(element, name, value);
		else if (value === undefined || value === false) element.removeAttribute(name);
		else element.setAttribute(name, String(value));
	}
}

function updateChildren(parent: Element, views: View) {
	const wanted = new Map(withKeys(views, ""));
	const kept = new Map<string, ChildNode>();
	for (const node of [...parent.childNodes]) {
		const key = drawn.get(node)?.key;
		if (key !== undefined && wanted.has(key)) kept.set(key, node);
		else node.remove();
	}
	let next = parent.firstChild;
	for (const [key, view] of wanted) {
		const node = kept.get(key) ?? create(view);
		if (typeof view !== "string") {
			updateProps(node as Element, view.props);
			updateChildren(node as Element, view.children);
		} else if (node.nodeValue !== view) node.nodeValue = view;
		drawn.set(node, { key, props: typeof view === "string" ? {} : view.props });
		if (node === next) next = node.nextSibling;
		else parent.insertBefore(node, next);
	}
}

/** An element that changes its parent is made anew, and is found again by its id. */
export function refocus(element?: Element | null) {
	const now = element?.id ? document.getElementById(element.id) : element;
	if (now instanceof HTMLElement) now.focus({ preventScroll: true });
}

export function drawNow() {
	const focused = document.activeElement;
	isDue = false;
	updateChildren(document.body, page());
	// An element that changes its place loses the focus.
	if (focused !== document.activeElement) refocus(focused);
}

export function redraw() {
	if (!isDue) requestAnimationFrame(drawNow);
	isDue = true;
}

export function mount(view: () => View) {
	page = view;
	redraw();
}
