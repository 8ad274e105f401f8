import { yAt } from '../../../build/sim/models/lab/index.js'
import { change, draw, make } from './dom.js'
import { words } from './words.js'

/** Margins in px: for the times on the left, and around the outer nodes' lines. */
const GUTTER = 44
const MARGIN = 38
const TOP = 6
const WIDTH_MIN = 240
/** The share of its path that a lost message travels, and its height in px. */
const LOST_SHARE = 0.55
const LOST_HEIGHT = 9
const ARROWHEAD = 'M0 0L-7 -3V3z'
const CROSS = 'M-3.5 -3.5l7 7M3.5 -3.5l-7 7'
/** Estimated width of a character of a label, in px; a Chinese one is twice as wide. */
const CHARACTER = 6.2
/** The share of the visible height that lies above the playback position. */
const ABOVE = 0.75
/** Height of the playback controls, which may cover the lower part of a diagram, and the least that stays visible. */
const CONTROLS = 56
const VISIBLE_MIN = 140

/** The space-time diagram of a scene. It is drawn once per run; playback only moves the cover over the future. */
export class Diagram {
  #heads = make('div.heads', { 'aria-hidden': 'true' })
  #svg = draw('svg', { role: 'img' })
  #future = make('div.future')
  #window = make('div.window', { tabindex: 0 }, make('div.sheet', {}, this.#svg, this.#future))
  #ticks

  constructor(goTo) {
    this.element = make('figure.diagram', {}, this.#heads, this.#window)
    this.#svg.addEventListener('click', ({ clientY }) => {
      const y = clientY - this.#svg.getBoundingClientRect().top - TOP
      const distance = (tick) => Math.abs(tick.y - y)
      goTo(this.#ticks.reduce((best, tick) => (distance(tick) < distance(best) ? tick : best)).atMicros)
    })
  }

  draw({ arrows, notes, outages, ticks }, names) {
    this.#ticks = ticks
    this.#future.style.top = ''
    const height = ticks.at(-1).y + 2 * TOP
    change(this.#svg, { height, 'aria-label': words().diagram })
    const width = Math.max(WIDTH_MIN, this.#window.clientWidth)
    const xs = names.map(
      (_, node) => GUTTER + MARGIN + (node * (width - GUTTER - 2 * MARGIN)) / (names.length - 1),
    )
    this.#heads.replaceChildren(
      ...names.map((name, node) => {
        const head = make('span', {}, name)
        head.style.left = `${xs[node]}px`
        return head
      }),
    )
    this.#svg.replaceChildren(
      draw(
        'g',
        { transform: `translate(0 ${TOP})` },
        ...xs.map((x) => draw('line.lane', { x1: x, x2: x, y1: -TOP, y2: height })),
        ...outages.filter(isDrawable).map((outage) => drawOutage(outage, xs)),
        ...arrows.map((arrow) => drawArrow(arrow, xs)),
        ...notes.flatMap((note, place) => drawNote(note, notes[place - 1], xs, width)),
      ),
    )
  }

  show(atMicros) {
    const y = TOP + yAt(this.#ticks, atMicros)
    const top = `${(y + 4).toFixed(1)}px`
    if (this.#future.style.top === top) return
    this.#future.style.top = top
    const { scrollTop, clientHeight } = this.#window
    const uncovered = innerHeight - CONTROLS - this.#window.getBoundingClientRect().top
    const above = ABOVE * (uncovered < VISIBLE_MIN ? clientHeight : Math.min(clientHeight, uncovered))
    if (y < scrollTop + 2 * TOP || y > scrollTop + above) this.#window.scrollTop = y - above
  }
}

/** A cut link is shaded only between neighbouring lines, since a wider band would cover links that work. */
function isDrawable({ nodes }) {
  return nodes.at(-1) - nodes[0] <= 1
}

function drawOutage({ type, nodes, fromY, toY }, xs) {
  const [left, right] = [xs[nodes[0]], xs[nodes.at(-1)]]
  const [x, width] = type === 'partition' ? [left, right - left] : [left - 4, 8]
  return draw('rect', { 'data-outage': type, x, width, y: fromY, height: toY - fromY })
}

function drawArrow({ from, to, sentY, receivedY }, xs) {
  const isLost = receivedY === undefined
  const x = isLost ? xs[from] + (xs[to] - xs[from]) * LOST_SHARE : xs[to]
  const y = receivedY ?? sentY + LOST_HEIGHT
  const degrees = isLost ? 0 : (Math.atan2(y - sentY, x - xs[from]) * 180) / Math.PI
  return draw(
    'g.arrow',
    { 'data-lost': isLost },
    draw('line', { x1: xs[from], y1: sentY, x2: x, y2: y }),
    draw('path', { d: isLost ? CROSS : ARROWHEAD, transform: `translate(${x} ${y}) rotate(${degrees})` }),
  )
}

/** Draws a dot with its label, and the time if it differs from that of the note before. */
function drawNote({ atMicros, y, node, type, text, to }, before, xs, width) {
  const label = type === 'sent' ? text : words().notes[type](text)
  const length = [...label].reduce((sum, character) => sum + (character > '\u2e80' ? 2 : 1) * CHARACTER, 0)
  const x = xs[node]
  const fitsLeft = x - length - 8 > GUTTER
  const isLeft = x + length + 8 > width || (to < node && fitsLeft)
  const left = isLeft ? Math.max(GUTTER + length, x - 8) : x + 8
  const note = draw(
    'g.note',
    { 'data-note': type },
    draw('circle', { cx: x, cy: y, r: type === 'sent' ? 2 : 3.5 }),
    draw(
      'text',
      { x: left, y: type === 'sent' ? y - 1 : y + 2, 'text-anchor': isLeft ? 'end' : 'start' },
      label,
    ),
  )
  const ms = Math.round(atMicros / 1000)
  if (before && ms === Math.round(before.atMicros / 1000)) return [note]
  return [note, draw('text.time', { x: GUTTER - 8, y: y + 2 }, String(ms))]
}
