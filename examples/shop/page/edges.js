import { find } from './dom.js'

const SVG = 'http://www.w3.org/2000/svg'
const DOTS_MAX = 60
const DOT_MS = 650

const map = find('#map')
const svg = document.createElementNS(SVG, 'svg')
svg.setAttribute('class', 'edges')
svg.setAttribute('aria-hidden', 'true')

const calm = matchMedia('(prefers-reduced-motion: reduce)')
/** Attempts already animated. */
let seen

/** Draws the call graph, and animates a dot for each new attempt. The dot of a failed attempt stops short. */
export function showEdges({ processes, orders }) {
  if (processes.length === 0) return svg.remove()
  if (svg.parentNode !== map.parentNode) map.before(svg)
  drawLines(processes.map(({ name }) => name))
  const attempts = orders.flatMap(attemptsOf)
  const fresh = seen ? attempts.filter(({ key }) => !seen.has(key)) : []
  seen = new Set(attempts.map(({ key }) => key))
  if (calm.matches) return
  for (const attempt of fresh.slice(0, DOTS_MAX - svg.querySelectorAll('circle').length)) run(attempt)
}

function attemptsOf({ number, journeys }) {
  return journeys.flatMap(({ caller, startedMs, attempts }) =>
    attempts.map(({ instance, result }, n) => ({
      key: `${number} ${caller} ${startedMs} ${n}`,
      from: caller,
      to: instance.split('/')[0],
      ok: result === 'ok',
      afterMs: n * DOT_MS + (caller === 'gateway' ? 0 : DOT_MS),
    })),
  )
}

function drawLines(names) {
  const kind = (wanted) => names.filter((name) => name.startsWith(wanted))
  const pairs = [
    ...kind('gateway').flatMap((from) => ['you', ...kind('order')].map((to) => [from, to])),
    ...kind('order').flatMap((from) => kind('stock').map((to) => [from, to])),
  ]
  const lines = pairs.map(([from, to]) =>
    line(from === 'gateway' && to === 'you' ? ['you', from] : [from, to]),
  )
  const d = lines
    .filter((points) => points !== undefined)
    .map(([x1, y1, x2, y2]) => `M${x1} ${y1}L${x2} ${y2}`)
    .join('')
  let path = svg.querySelector('path')
  if (!path) {
    path = document.createElementNS(SVG, 'path')
    svg.append(path)
  }
  if (path.getAttribute('d') !== d) path.setAttribute('d', d)
}

/** From the right of one card to the left of the other; undefined while they lie one below the other. */
function line([from, to]) {
  const [a, b, origin] = [boxOf(from), boxOf(to), svg.getBoundingClientRect()]
  if (!a || !b || b.left <= a.right) return undefined
  return [
    a.right - origin.left,
    a.top + a.height / 2 - origin.top,
    b.left - origin.left,
    b.top + b.height / 2 - origin.top,
  ]
}

function boxOf(name) {
  const node =
    name === 'you' ? map.querySelector('[data-kind="you"] h3') : map.querySelector(`[data-name="${name}"]`)
  return node?.getBoundingClientRect()
}

function run({ from, to, ok, afterMs }) {
  const points = line([from, to])
  if (!points) return
  const [x1, y1, x2, y2] = points
  const far = ok ? 1 : 0.7
  const dot = document.createElementNS(SVG, 'circle')
  dot.setAttribute('r', '5')
  dot.setAttribute('class', ok ? 'ok' : 'failed')
  svg.append(dot)
  const at = (share) => `translate(${x1 + (x2 - x1) * share}px, ${y1 + (y2 - y1) * share}px)`
  const frames = [
    { transform: at(0), opacity: 0.2 },
    { transform: at(far), opacity: 1, offset: 0.8 },
    { transform: at(far), opacity: 0 },
  ]
  dot.animate(frames, { duration: DOT_MS, delay: afterMs, easing: 'ease-in-out', fill: 'both' }).onfinish =
    () => dot.remove()
}
