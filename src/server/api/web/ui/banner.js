/** @import { Banner } from './warnings.js' */
import { html } from './html.js';

/** @param {{ banner: Banner | null, tryNow: () => void }} props */
export function BannerLine({ banner, tryNow }) {
  return html`
    <div class=${`banner ${banner?.tone ?? 'none'}`}>
      <strong role="alert">${banner?.title ?? ''}</strong>
      <span class="detail">${banner?.detail ?? ''}</span>
      ${banner?.canTry === true && html`<button type="button" onClick=${tryNow}>Retry now</button>`}
    </div>
  `;
}
