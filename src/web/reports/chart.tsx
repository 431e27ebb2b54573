import { limits } from '../../base/index.ts';

const width = 240;
const height = 56;
const seconds = limits.webSamplesMax;

type ChartProps = {
  readonly title: string;
  readonly unit: string;
  readonly values: (number | null)[];
  readonly upper?: (number | null)[];
  readonly show: (value: number | null) => string;
  readonly upperName?: string;
};

/** Plots a value over the last two minutes, with an optional second series in a lighter colour. */
export function Chart({ title, unit, values, upper = [], show, upperName = '' }: ChartProps) {
  const scaleMax = roundUpScale(
    Math.max(1, ...values.filter((value) => value !== null), percentile90(upper)),
  );
  const last = values.at(-1) ?? null;
  const upperLast = upper.at(-1) ?? null;
  const description = `${title}: now ${show(last)}, peak ${show(Math.max(0, ...values.filter((v) => v !== null)))} in the last two minutes`;
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span> <b>{show(last)}</b>
        {upperLast !== null && (
          <>
            {' '}
            <span class="dim">
              {upperName} {show(upperLast)}
            </span>
          </>
        )}
      </figcaption>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={description}
      >
        <line class="rule" x1="0" y1={height - 0.5} x2={width} y2={height - 0.5} />
        <line class="rule" x1="0" y1="0.5" x2={width} y2="0.5" />
        {upper.length > 0 && <path class="upper" d={buildLinePath(upper, scaleMax)} />}
        <path class="area" d={buildAreaPath(values, scaleMax)} />
        <path class="main" d={buildLinePath(values, scaleMax)} />
      </svg>
      <div class="scale dim" aria-hidden="true">
        <span>2 min ago</span>
        <span>
          max: {scaleMax} {unit}
        </span>
        <span>now</span>
      </div>
    </figure>
  );
}

/** Returns the 90th percentile, so that outliers do not stretch the scale. */
function percentile90(values: (number | null)[]): number {
  const known = values.filter((value) => value !== null).sort((a, b) => a - b);
  return known[Math.floor((known.length - 1) * 0.9)] ?? 0;
}

function roundUpScale(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  for (const step of [1, 2, 5, 10]) if (value <= step * power) return step * power;
  return 10 * power;
}

const toX = (i: number, count: number): number => ((seconds - count + i) / (seconds - 1)) * width;
const toY = (value: number, scaleMax: number): number =>
  height - 1 - (value / scaleMax) * (height - 3);

/** Builds the SVG path of a series, with gaps for missing values. */
function buildLinePath(values: (number | null)[], scaleMax: number): string {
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

function buildAreaPath(values: (number | null)[], scaleMax: number): string {
  if (values.length < 2) return '';
  const points = values.map(
    (value, i) => `L${toX(i, values.length).toFixed(1)} ${toY(value ?? 0, scaleMax).toFixed(1)}`,
  );
  return `M${toX(0, values.length).toFixed(1)} ${height}${points.join('')}L${width} ${height}Z`;
}
