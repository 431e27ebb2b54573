import { html } from '../html.js';

const width = 240;
const height = 56;
const seconds = 120;

/**
 * Plots a value over the last two minutes, with an optional second series in a lighter colour.
 * @param {{ title: string, unit: string, values: (number | null)[], upper?: (number | null)[], show: (value: number | null) => string, upperName?: string }} props
 */
export function Chart({ title, unit, values, upper = [], show, upperName = '' }) {
  const scaleMax = roundUpScale(
    Math.max(1, ...values.filter((value) => value !== null), percentile90(upper)),
  );
  const last = values.at(-1) ?? null;
  const upperLast = upper.at(-1) ?? null;
  const description = `${title}: now ${show(last)}, peak ${show(Math.max(0, ...values.filter((v) => v !== null)))} in the last two minutes`;
  return html`
    <figure class="chart">
      <figcaption><span>${title}</span> <b>${show(last)}</b>${upperName !== '' && html` <span class="dim">${upperName} ${show(upperLast)}</span>`}</figcaption>
      <svg viewBox=${`0 0 ${width} ${height}`} preserveAspectRatio="none" role="img" aria-label=${description}>
        <line class="rule" x1="0" y1=${height - 0.5} x2=${width} y2=${height - 0.5} />
        <line class="rule" x1="0" y1="0.5" x2=${width} y2="0.5" />
        ${upper.length > 0 && html`<path class="upper" d=${buildLinePath(upper, scaleMax)} />`}
        <path class="area" d=${buildAreaPath(values, scaleMax)} />
        <path class="main" d=${buildLinePath(values, scaleMax)} />
      </svg>
      <div class="scale dim" aria-hidden="true"><span>2 min ago</span><span>max: ${scaleMax} ${unit}</span><span>now</span></div>
    </figure>
  `;
}

/**
 * Returns the 90th percentile, so that outliers do not stretch the scale.
 * @param {(number | null)[]} values
 */
function percentile90(values) {
  const known = values.filter((value) => value !== null).sort((a, b) => a - b);
  return known[Math.floor((known.length - 1) * 0.9)] ?? 0;
}

/** @param {number} value */
function roundUpScale(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  for (const step of [1, 2, 5, 10]) if (value <= step * power) return step * power;
  return 10 * power;
}

/** @param {number} i @param {number} count */
const toX = (i, count) => ((seconds - count + i) / (seconds - 1)) * width;
/** @param {number} value @param {number} scaleMax */
const toY = (value, scaleMax) => height - 1 - (value / scaleMax) * (height - 3);

/**
 * Builds the SVG path of a series, with gaps for missing values.
 * @param {(number | null)[]} values
 * @param {number} scaleMax
 */
function buildLinePath(values, scaleMax) {
  let path = '';
  let isDown = false;
  values.forEach((value, i) => {
    if (value === null) {
      isDown = false;
      return;
    }
    const at = `${toX(i, values.length).toFixed(1)} ${toY(value, scaleMax).toFixed(1)}`;
    // `h.5` makes an isolated point visible.
    path += isDown ? `L${at}` : `M${at}h.5`;
    isDown = true;
  });
  return path;
}

/** @param {(number | null)[]} values @param {number} scaleMax */
function buildAreaPath(values, scaleMax) {
  if (values.length < 2) return '';
  const points = values.map(
    (value, i) => `L${toX(i, values.length).toFixed(1)} ${toY(value ?? 0, scaleMax).toFixed(1)}`,
  );
  return `M${toX(0, values.length).toFixed(1)} ${height}${points.join('')}L${width} ${height}Z`;
}
