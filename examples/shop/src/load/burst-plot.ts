import { writeFile } from 'node:fs/promises'

/** The times at which the orders of a burst were answered and settled, in ms since its start, ascending. */
export interface Timeline {
  readonly name: string
  readonly answeredMs: readonly number[]
  readonly settledMs: readonly number[]
}

/** One cumulative curve of the plot. */
interface Curve {
  readonly label: string
  readonly timesMs: readonly number[]
}

const COLUMNS = 48
const BLOCKS = ' ▁▂▃▄▅▆▇█'

/** Renders the cumulative share of orders over time as terminal lines. */
export function renderTimelines(timelines: readonly Timeline[]): readonly string[] {
  const curves = timelines.flatMap(curvesOf)
  const endMs = endOf(curves)
  const labelWidth = Math.max(...curves.map(({ label }) => label.length))
  return curves.map(({ label, timesMs }) => {
    const bars = Array.from({ length: COLUMNS }, (_, column) => {
      const share = countAt(timesMs, (endMs * (column + 1)) / COLUMNS) / Math.max(1, timesMs.length)
      return BLOCKS[Math.round(share * (BLOCKS.length - 1))]
    })
    return `${label.padEnd(labelWidth)} │${bars.join('')}│ ${seconds(timesMs.at(-1) ?? 0)}`
  })
}

/** Writes the same curves as an SVG file. */
export async function writePlot(path: string, timelines: readonly Timeline[]): Promise<void> {
  const curves = timelines.flatMap(curvesOf)
  const endMs = endOf(curves)
  const most = Math.max(1, ...curves.map(({ timesMs }) => timesMs.length))
  const lines = curves.map(({ label, timesMs }, n) => {
    const points = Array.from({ length: STEPS + 1 }, (_, step) => {
      const count = countAt(timesMs, (endMs * step) / STEPS)
      return `${LEFT + (WIDTH * step) / STEPS},${round(TOP + HEIGHT * (1 - count / most))}`
    })
    const colour = COLOURS[n % COLOURS.length]
    return (
      `<polyline points="${points.join(' ')}" fill="none" stroke="${colour}" stroke-width="2.5"/>\n` +
      `<text x="${LEFT + n * 230}" y="24" fill="${colour}">${label}</text>`
    )
  })
  const bottom = TOP + HEIGHT
  await writeFile(
    path,
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 400" font-family="sans-serif" font-size="14">
<title>Orders over time</title>
<rect width="760" height="400" fill="#fff"/>
<path d="M${LEFT} ${TOP}V${bottom}H${LEFT + WIDTH}" fill="none" stroke="#555"/>
<text x="${LEFT - 8}" y="${TOP + 5}" text-anchor="end">${most}</text>
<text x="${LEFT - 8}" y="${bottom}" text-anchor="end">0</text>
<text x="${LEFT + WIDTH}" y="${bottom + 22}" text-anchor="end">${seconds(endMs)}</text>
${lines.join('\n')}
</svg>
`,
  )
}

const [LEFT, TOP, WIDTH, HEIGHT, STEPS] = [60, 44, 680, 310, 170]
const COLOURS = ['#c2331a', '#0f6b64', '#1f63ae']

/** Synchronous orders are settled when they are answered, so they have one curve. */
function curvesOf({ name, answeredMs, settledMs }: Timeline): readonly Curve[] {
  if (answeredMs === settledMs) return [{ label: `${name}: settled, answered`, timesMs: answeredMs }]
  return [
    { label: `${name}: answered`, timesMs: answeredMs },
    { label: `${name}: settled`, timesMs: settledMs },
  ]
}

function endOf(curves: readonly Curve[]): number {
  return Math.max(1, ...curves.map(({ timesMs }) => timesMs.at(-1) ?? 0))
}

function countAt(timesMs: readonly number[], atMs: number): number {
  const after = timesMs.findIndex((timeMs) => timeMs > atMs)
  return after === -1 ? timesMs.length : after
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`
}

function round(value: number): number {
  return Math.round(value * 10) / 10
}
