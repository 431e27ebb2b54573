import type { ComponentChildren } from 'preact';

/** Returns false for a click that asks the browser for a new tab or window. */
export const isPlainClick = (event: MouseEvent): boolean =>
  !(event.ctrlKey || event.metaKey || event.shiftKey);

type LinkProps = {
  readonly href: string;
  readonly isCurrent?: boolean;
  readonly onFollow: () => void;
  readonly children: ComponentChildren;
};

/** A link that the page follows itself, without a reload. */
export function Link({ href, isCurrent, onFollow, children }: LinkProps) {
  const onClick = (event: MouseEvent) => {
    if (!isPlainClick(event)) return;
    event.preventDefault();
    onFollow();
  };
  return (
    <a href={href} aria-current={isCurrent ? 'page' : undefined} onClick={onClick}>
      {children}
    </a>
  );
}
