// A browser drops the focus when its element is removed, which sends a keyboard user back to the top.

let last: { readonly element: Element; readonly section: HTMLElement | null } | null = null;

addEventListener('focusin', ({ target }) => {
  // The tree removes the rows that scroll out of view, and has its own cursor.
  last =
    target instanceof Element && target.closest('[role=tree]') === null
      ? { element: target, section: target.closest<HTMLElement>('.history') }
      : null;
});
addEventListener('pointerdown', ({ target }) => {
  if (!last?.element.contains(target as Node)) last = null;
});

/** Moves the focus to the nearest part of the page if its element was removed. */
export function recoverFocus(): void {
  if (last === null || last.element.isConnected || document.activeElement !== document.body) return;
  const next = last.section?.isConnected
    ? last.section
    : document.querySelector<HTMLElement>('#selected, #page-title');
  next?.focus({ preventScroll: true });
}
