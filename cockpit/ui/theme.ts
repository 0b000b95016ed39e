// SPDX-License-Identifier: GPL-2.0-or-later
// Follows the style that the user has chosen in Cockpit's session menu.

export function followTheme() {
	const system = matchMedia("(prefers-color-scheme: dark)");
	const apply = () => {
		const style = localStorage.getItem("shell:style") ?? "auto";
		const isDark = style === "dark" || (style === "auto" && system.matches);
		document.documentElement.classList.toggle("dark", isDark);
	};
	system.addEventListener("change", apply);
	addEventListener("storage", apply);
	apply();
}
