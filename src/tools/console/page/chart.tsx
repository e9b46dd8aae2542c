import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { Series } from '../api.ts';
import { Card } from './components.tsx';
import { compact, time, zone } from './format.ts';

const HEIGHT = 170;
/** A canvas does not follow the theme, so these colours work on light and on dark. */
const [LINE, AREA, LABEL, GRID] = ['#14a394', '#14a39422', '#7b8591', '#7b859126'];

const clockTime = (ms: number): string => time(ms).slice(11, 19);

function options(width: number, onPoint: (index: number | null) => void): uPlot.Options {
  const axis = {
    stroke: LABEL,
    ticks: { show: false },
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
  };
  return {
    width,
    height: HEIGHT,
    ms: 1,
    padding: [14, 28, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_, _min, max) => [0, Math.max(1, max * 1.15)] } },
    series: [{}, { stroke: LINE, fill: AREA, width: 2, points: { show: false } }],
    axes: [
      {
        ...axis,
        size: 30,
        space: 80,
        grid: { show: false },
        incrs: [1, 5, 15, 30, 60, 120, 300, 600].map((s) => s * 1000),
        values: (_, all) => all.map(clockTime),
      },
      { ...axis, size: 56, grid: { stroke: GRID, width: 1 }, values: (_, all) => all.map(compact) },
    ],
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
  };
}

export function Chart({
  title,
  series,
  format,
  empty = 'Collecting the first samples…',
}: {
  title: string;
  series: Series;
  format(value: number | null): string;
  empty?: string | undefined;
}): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  const [times, values] = series;
  const known = values.filter((value) => value !== null);
  const hasLine = known.length > 1;
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const chart = new uPlot(options(element.clientWidth, setPointed), [[], []], element);
    plot.current = chart;
    const sizes = new ResizeObserver(() =>
      chart.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      chart.destroy();
    };
  }, [hasLine]);
  useEffect(() => {
    if (hasLine) plot.current?.setData([[...times], [...values]]);
  }, [series]);
  const peak = `Peak ${format(Math.max(0, ...known))}`;
  const note =
    pointed === null
      ? peak
      : `${format(values[pointed] ?? null)} at ${clockTime(times[pointed] ?? -1)}`;
  const zoned = `${note} · ${zone(times[pointed ?? times.length - 1] ?? 0)}`;
  return (
    <Card title={title} note={hasLine && zoned}>
      {hasLine ? (
        <div ref={box} class="chart" role="img" aria-label={`${title}. ${peak}`} />
      ) : (
        <p class="chart empty">{empty}</p>
      )}
    </Card>
  );
}
