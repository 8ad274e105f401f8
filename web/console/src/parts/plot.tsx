import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import { state } from '../state.ts'
import { clock, number } from '../words/format.ts'
import { language } from '../words/language.ts'
import { Card } from './layout.tsx'

const HEIGHT = 170
const SPAN_MS_MIN = 60_000
const TIME_STEPS_MS = [10, 15, 30, 60, 120, 300].map((seconds) => seconds * 1_000)
const AXIS_NUMBER = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })

interface PlotProps {
  readonly title: string
  readonly atMs: readonly number[]
  /** The label, the name of a colour in the style sheet, and one value for each time. */
  readonly series: readonly (readonly [string, string, readonly number[]])[]
}

/** A time series. Its legend shows the values under the pointer, or else the latest. */
export function Plot({ title, atMs, series }: PlotProps): VNode {
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot | undefined>(undefined)
  const data = [atMs, ...series.map(([, , values]) => values)] as UPlot.AlignedData
  // A canvas does not follow the style sheet, so another theme or language needs a new plot.
  useEffect(() => {
    const element = box.current!
    const made = new UPlot(optionsOf(element, series), data, element)
    const resizing = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }))
    resizing.observe(element)
    plot.current = made
    return () => {
      resizing.disconnect()
      made.destroy()
    }
  }, [state.theme, language])
  useEffect(() => plot.current?.setData(data), [atMs])
  return (
    <Card title={title}>
      <div ref={box} class="plot" />
    </Card>
  )
}

function optionsOf(element: HTMLElement, series: PlotProps['series']): UPlot.Options {
  const colour = (name: string): string => {
    element.style.outlineColor = `var(--${name})`
    return getComputedStyle(element).outlineColor
  }
  const axis: UPlot.Axis = {
    stroke: colour('quiet'),
    font: `11px ${getComputedStyle(element).fontFamily}`,
    grid: { stroke: colour('line'), width: 1 },
    ticks: { show: false },
  }
  return {
    width: element.clientWidth,
    height: HEIGHT,
    ms: 1,
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: {
        // For a single point, uPlot's own maximum lies in the future.
        range(plot, min, max) {
          const last = plot.data[0][plot.data[0].length - 1] ?? max
          return [Math.min(min, last - SPAN_MS_MIN), last]
        },
      },
      y: { range: (_, __, max) => [0, Math.max(4, max * 1.1)] },
    },
    axes: [
      { ...axis, size: 28, space: 80, incrs: TIME_STEPS_MS, values: (_, times) => times.map(clock) },
      { ...axis, size: 46, values: (_, values) => values.map(AXIS_NUMBER.format) },
    ],
    series: [
      {},
      ...series.map(
        ([label, name], at): UPlot.Series => ({
          label,
          stroke: colour(name),
          width: 2,
          points: { show: false },
          ...(at === 0 && { fill: colour(name).replace(')', ', 0.1)') }),
          value: (plot, value, index) => number(value ?? plot.data[index]?.at(-1) ?? 0),
        }),
      ),
    ],
  }
}
