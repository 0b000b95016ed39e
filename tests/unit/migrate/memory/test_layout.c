/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where the source's memory lies after the events of userfaultfd, in each order that they can have.
 */
#include <criterion/criterion.h>

#include "migrate/memory/layout.h"

#define NONE 0

static struct layout l;

/* Two areas: 100 to 200, and 300 to 400. */
static void set_up(void)
{
	struct range v[] = { { 100, 200 }, { 300, 400 } };

	layout_init(&l, &(struct ranges){ .v = v, .nr = 2 });
}

static void tear_down(void)
{
	cr_expect_eq(layout_error(&l), 0);
	layout_release(&l);
}

TestSuite(layout, .init = set_up, .fini = tear_down);

static uint64_t origin(uint64_t address)
{
	uint64_t found = NONE;

	return layout_origin(&l, address, &found) ? found : NONE;
}

Test(layout, a_part_moves_and_a_part_is_discarded)
{
	layout_move(&l, 120, 520, 40);
	layout_unmap(&l, 120, 160);
	layout_discard(&l, 530, 540);
	cr_assert_eq(origin(119), 119);
	cr_assert_eq(origin(120), NONE);
	cr_assert_eq(origin(160), 160);
	cr_assert_eq(origin(529), 129);
	cr_assert_eq(origin(530), NONE);
	cr_assert_eq(origin(540), 140);
	cr_assert_eq(origin(560), NONE);
}

Test(layout, a_move_replaces_what_was_there)
{
	layout_unmap(&l, 300, 400);
	layout_move(&l, 100, 300, 50);
	layout_unmap(&l, 100, 150);
	cr_assert_eq(origin(349), 149);
	cr_assert_eq(origin(350), NONE);
}

Test(layout, an_area_moves_into_a_hole_before_the_unmapping_is_reported)
{
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 100, 200);
	layout_unmap(&l, 300, 400);
	cr_assert_eq(origin(150), 350);
	cr_assert_eq(l.pieces.nr, 1);
}

Test(layout, an_area_moves_into_a_hole_before_the_move_out_of_it_is_reported)
{
	layout_move(&l, 300, 100, 100);
	layout_move(&l, 100, 500, 100);
	layout_unmap(&l, 100, 200);
	layout_unmap(&l, 300, 400);
	cr_assert_eq(origin(150), 350);
	cr_assert_eq(origin(550), 150);
	cr_assert_eq(l.pieces.nr, 2);
}

Test(layout, an_area_passes_through_a_hole_whose_unmapping_is_late)
{
	layout_move(&l, 100, 500, 100);
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 300, 400);
	cr_assert_eq(origin(150), 350);
	layout_move(&l, 100, 700, 100);
	layout_unmap(&l, 100, 200);
	layout_unmap(&l, 100, 200);
	cr_assert_eq(origin(550), 150);
	cr_assert_eq(origin(750), 350);
	cr_assert_eq(l.pieces.nr, 2);
}

/* The second report about 100 may be that of the first area, or that of the one that moved in. */
Test(layout, two_reports_about_overlapping_areas_are_ambiguous)
{
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 100, 200);
	cr_assert_not(l.is_ambiguous);
	layout_move(&l, 100, 500, 100);
	cr_assert(l.is_ambiguous);
}

Test(layout, two_unmappings_are_not_ambiguous)
{
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 100, 200);
	layout_unmap(&l, 100, 200);
	cr_assert_not(l.is_ambiguous);
}

Test(layout, reports_do_not_cross_a_confirmation)
{
	layout_move(&l, 300, 100, 100);
	layout_move(&l, 100, 500, 100);
	layout_discard(&l, 500, 510);
	cr_assert_eq(l.discarded.nr, 1);
	layout_confirm(&l);
	cr_assert_eq(l.discarded.nr, 0);
	layout_unmap(&l, 100, 200);
	cr_assert_not(l.is_ambiguous);
}

Test(layout, a_child_keeps_the_layout_of_the_fork)
{
	struct layout child;
	uint64_t found;

	layout_discard(&l, 100, 110);
	layout_copy(&child, &l);
	layout_unmap(&l, 100, 400);
	cr_assert_eq(l.pieces.nr, 0);
	cr_assert(!layout_origin(&child, 105, &found));
	cr_assert(layout_origin(&child, 350, &found) && found == 350);
	layout_release(&child);
}

/* The first area has grown to 260. Its unmapping is reported after the second one has moved in. */
static void move_into_the_grown_part(void)
{
	layout_move(&l, 300, 200, 50);
	layout_unmap(&l, 300, 350);
}

Test(layout, a_late_unmapping_of_a_grown_part_is_undone)
{
	move_into_the_grown_part();
	layout_unmap(&l, 100, 260);
	layout_discard(&l, 240, 250);
	cr_assert_eq(l.doubts.nr, 1);
	layout_resolve(&l, true);
	cr_assert_eq(origin(150), NONE);
	cr_assert_eq(origin(239), 339);
	cr_assert_eq(origin(240), NONE);
}

Test(layout, a_late_move_of_a_grown_part_is_undone)
{
	move_into_the_grown_part();
	layout_move(&l, 100, 500, 160);
	layout_unmap(&l, 100, 260);
	cr_assert_eq(l.doubts.nr, 1);
	layout_resolve(&l, true);
	cr_assert_eq(origin(599), 199);
	cr_assert_eq(origin(600), NONE);
	cr_assert_eq(origin(649), NONE);
	cr_assert_eq(origin(200), 300);
	cr_assert_eq(origin(350), 350);
}

Test(layout, an_area_that_has_just_moved_can_be_unmapped)
{
	move_into_the_grown_part();
	layout_unmap(&l, 200, 250);
	layout_resolve(&l, false);
	cr_assert_eq(origin(200), NONE);
	cr_assert_eq(l.doubts.nr, 0);
}

Test(layout, shrinking_and_a_confirmed_move_leave_no_doubt)
{
	move_into_the_grown_part();
	layout_unmap(&l, 240, 250);
	cr_assert_eq(l.doubts.nr, 0);
	layout_confirm(&l);
	layout_unmap(&l, 200, 240);
	cr_assert_eq(l.doubts.nr, 0);
	cr_assert_eq(origin(200), NONE);
}

Test(layout, an_area_that_moves_in_ends_the_doubt)
{
	move_into_the_grown_part();
	layout_unmap(&l, 200, 250);
	layout_move(&l, 350, 190, 80); /* with a part that has grown */
	cr_assert_eq(l.doubts.nr, 0);
}

Test(layout, a_discard_spares_an_area_whose_move_is_reported_late)
{
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 300, 400);
	layout_discard(&l, 100, 200);
	layout_move(&l, 100, 500, 100);
	layout_unmap(&l, 100, 200);
	cr_assert_eq(origin(150), NONE);
	cr_assert_eq(origin(550), 150);
}

Test(layout, a_move_without_an_unmapping_swallows_no_later_report)
{
	layout_move(&l, 100, 500, 100);
	layout_confirm(&l);
	layout_move(&l, 300, 100, 100);
	layout_unmap(&l, 300, 400);
	layout_confirm(&l);
	layout_unmap(&l, 100, 200);
	cr_assert_eq(origin(150), NONE);
}
