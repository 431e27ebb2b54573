import type { Banner } from './warnings.ts';

type BannerLineProps = { readonly banner: Banner | null; readonly onRetry: () => void };

export function BannerLine({ banner, onRetry }: BannerLineProps) {
  return (
    <div class={`banner ${banner?.tone ?? 'none'}`}>
      <strong role="alert">{banner?.title ?? ''}</strong>
      <span class="detail">{banner?.detail ?? ''}</span>
      {banner?.canTry === true && (
        <button type="button" onClick={onRetry}>
          Retry now
        </button>
      )}
    </div>
  );
}
