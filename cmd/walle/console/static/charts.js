// Draws the charts with uPlot.

/**
 * @typedef {{label: string, color: string, values: (number | null)[]}} Line
 * @typedef {{unit: string, times: number[], lines: Line[], partial: boolean[]}} Chart
 */

const height = 132;

/** The distances between grid lines, for units that uPlot's decimal fractions do not suit. */
const steps = new Map([
  ["B/s", Array.from({ length: 44 }, (_, i) => 2 ** i)],
  ["", Array.from({ length: 15 }, (_, i) => [1, 2, 5].map((n) => n * 10 ** i)).flat()],
]);

/**
 * The plot in each element, and what its options were made from.
 * @type {Map<HTMLElement, {plot: uPlot, look: string}>}
 */
const plots = new Map();

/** Draws each element that has data-chart, or updates it. */
export function drawCharts() {
  for (const [element, { plot }] of plots) {
    if (element.isConnected) continue;
    plot.destroy();
    plots.delete(element);
  }
  for (const element of document.querySelectorAll("[data-chart]")) {
    if (element instanceof HTMLElement) draw(element, JSON.parse(element.dataset.chart ?? ""));
  }
}

/**
 * @param {HTMLElement} element
 * @param {Chart} chart
 */
function draw(element, chart) {
  /** @type {uPlot.AlignedData} */
  const data = [chart.times, ...chart.lines.map((line) => line.values)];
  const look = JSON.stringify([element.clientWidth, color("--text"), chart.lines.map((line) => line.label)]);
  const old = plots.get(element);
  if (old?.look === look) {
    old.plot.setData(data);
    return;
  }
  old?.plot.destroy();
  plots.set(element, { look, plot: new uPlot(options(chart, element.clientWidth), data, element) });
}

/**
 * @param {Chart} chart
 * @param {number} width
 * @returns {uPlot.Options}
 */
function options(chart, width) {
  const font = `11px ${getComputedStyle(document.body).fontFamily}`;
  const axis = { stroke: color("--dim"), font, ticks: { show: false } };
  return {
    width,
    height,
    padding: [10, 30, 0, 0], // on the right, half of a time with its seconds
    hooks: { drawClear: [shade] },
    cursor: { y: false, drag: { x: false }, sync: { key: "overview" } },
    legend: { markers: { width: 0, fill: (_, i) => (i ? color(chart.lines[i - 1].color) : "") } },
    scales: { x: { time: false }, y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 1] } },
    axes: [
      {
        ...axis,
        size: 26,
        gap: 10,
        space: 70,
        incrs: [5, 15, 30, 60, 120, 300, 600, 1200, 1800],
        grid: { show: false },
        values: (_, times) => times.map(clock),
      },
      {
        ...axis,
        size: 68, // the same in all charts, so that their times line up
        space: 28,
        incrs: steps.get(chart.unit),
        grid: { stroke: color("--border"), width: 1 },
        values: (_, values) => values.map((value) => format(value, chart.unit)),
      },
    ],
    // Without the pointer on it, the legend shows the latest values.
    series: [
      { value: (_, time) => (time === null ? "" : clock(time)) },
      ...chart.lines.map((line, i) => /** @type {uPlot.Series} */ ({
        label: line.label,
        stroke: color(line.color),
        fill: i === 0 && chart.unit !== "ms" ? color(line.color).replace(")", ", 0.1)") : undefined,
        width: 1.6,
        points: { show: false, filter: lonePoints, size: 4, fill: color(line.color) },
        value: (plot, _, series, at) => format(plot.data[series][at ?? plot.data[0].length - 1], chart.unit),
      })),
    ],
  };
}

/**
 * Shades the intervals for which the sample of a node is missing.
 * @param {uPlot} plot
 */
function shade(plot) {
  const element = plot.root.parentElement;
  if (!element) return; // the plot was replaced before it was drawn
  /** @type {Chart} */
  const { times, partial } = JSON.parse(element.dataset.chart ?? "");
  /** @param {number} i */
  const x = (i) => Math.round(plot.valToPos(times[Math.max(0, i)], "x", true));
  plot.ctx.save();
  plot.ctx.fillStyle = color("--shade");
  for (const [i, missing] of partial.entries()) {
    if (missing) plot.ctx.fillRect(x(i - 1), plot.bbox.top, x(i) - x(i - 1), plot.bbox.height);
  }
  plot.ctx.restore();
}

/**
 * Returns the indices of values between two gaps, which no line would show.
 * @param {uPlot} plot
 * @param {number} series
 */
function lonePoints(plot, series) {
  const values = [...plot.data[series]].map((value) => typeof value === "number");
  return values.flatMap((has, i) => (has && !values[i - 1] && !values[i + 1] ? [i] : []));
}

/**
 * Returns the colour of a CSS variable in the present theme, as rgb(…). A canvas does not understand light-dark().
 * @param {string} variable
 */
function color(variable) {
  const probe = document.body.appendChild(document.createElement("i"));
  probe.style.color = `var(${variable})`;
  const computed = getComputedStyle(probe).color;
  probe.remove();
  return computed;
}

/**
 * Returns the time of day in UTC, like all times of the console.
 * @param {number} seconds since 1970
 */
function clock(seconds) {
  return new Date(seconds * 1000).toISOString().slice(11, seconds % 60 ? 19 : 16);
}

/**
 * @param {number | null | undefined} value
 * @param {string} unit
 */
function format(value, unit) {
  if (typeof value !== "number") return "–";
  const [step, names] =
    unit === "B/s" ? [1024, [" B/s", " KiB/s", " MiB/s", " GiB/s"]]
    : unit === "ms" ? [1000, [" ms", " s"]]
    : [1000, [unit, `k${unit}`, `M${unit}`]];
  let i = 0;
  for (; value >= step && i < names.length - 1; i++) value /= step;
  return Number(value.toPrecision(3)) + names[i];
}
