import type { SystemName } from '../scenario.ts';
import { COLOURS, INK, svgOf, text, WIDTH } from './chart.ts';

export interface Curve {
  readonly label: string;
  readonly system: SystemName;
  /** By rising rate. */
  readonly points: readonly { readonly rate: number; readonly value: number }[];
}

export interface Plot {
  readonly title: string;
  readonly curves: readonly Curve[];
}

const COLUMNS = 3;
const CELL = { width: WIDTH / COLUMNS, height: 240 };
const MARGIN = { left: 48, right: 30, top: 34, bottom: 46 };
const LEGEND_PX = 28;

/** Figures over the rate of events, on logarithmic axes. */
export function renderCurves(plots: readonly Plot[]): string {
  const legend = plots[0]!.curves.map(({ label, system }, at) => {
    const x = MARGIN.left + 200 * at;
    return `<path d="M${x} 14h28" ${strokeOf(system)}/>${text(x + 34, 18, label)}`;
  });
  const cells = plots.map((plot, at) => {
    const [x, y] = [
      (at % COLUMNS) * CELL.width,
      LEGEND_PX + Math.floor(at / COLUMNS) * CELL.height,
    ];
    return `<g transform="translate(${Math.round(x)} ${y})">${drawPlot(plot)}</g>`;
  });
  return svgOf([...legend, ...cells], LEGEND_PX + Math.ceil(plots.length / COLUMNS) * CELL.height);
}

function drawPlot({ title, curves }: Plot): string {
  const points = curves.flatMap((curve) => curve.points);
  const [right, bottom] = [Math.round(CELL.width - MARGIN.right), CELL.height - MARGIN.bottom];
  const x = axisOf(
    points.map(({ rate }) => rate),
    MARGIN.left,
    right,
  );
  const y = axisOf(
    points.map(({ value }) => value),
    bottom,
    MARGIN.top,
  );
  const middle = ' text-anchor="middle"';
  return [
    text(MARGIN.left, 20, title, ' font-weight="600"'),
    text((MARGIN.left + right) / 2, bottom + 36, 'events a second', middle),
    ...x.ticks.map((tick) => text(x.at(tick), bottom + 18, tick.toLocaleString('en-US'), middle)),
    ...y.ticks.flatMap((tick) => [
      `<path d="M${MARGIN.left} ${y.at(tick)}H${right}" stroke="${INK}" opacity="0.3"/>`,
      text(MARGIN.left - 6, y.at(tick) + 4, tick.toLocaleString('en-US'), ' text-anchor="end"'),
    ]),
    ...curves.map(
      (curve) =>
        `<polyline points="${curve.points.map(({ rate, value }) => `${x.at(rate)},${y.at(value)}`).join(' ')}" ${strokeOf(curve.system)}/>`,
    ),
  ].join('\n');
}

/** From one power of ten to another. */
function axisOf(values: readonly number[], fromPx: number, toPx: number) {
  const low = Math.floor(Math.log10(Math.min(...values)));
  const span = Math.max(1, Math.ceil(Math.log10(Math.max(...values))) - low);
  return {
    ticks: Array.from({ length: span + 1 }, (_, at) => 10 ** (low + at)),
    at: (value: number) =>
      Math.round(fromPx + ((Math.log10(value) - low) / span) * (toPx - fromPx)),
  };
}

/** Dashed for the systems that do not call fsync. */
const strokeOf = (system: SystemName): string =>
  `fill="none" stroke="${COLOURS[system]}" stroke-width="2.5"${system === 'varve' || system === 'nats-fsync' ? '' : ' stroke-dasharray="6 4"'}`;
