import { CARDS } from './cards.js'
import { change, draw, make, repeat } from './dom.js'
import { describeFlights, showMessages } from './messages.js'
import { Ring } from './ring.js'
import { words } from './words.js'

/** The number of colours that tell terms apart. */
const COLOURS = 5
/** Distance of a link from a node of a ring, in px, so that a message does not cover the timer. */
const RING_GAP = 4

/** The cluster view of a scene: a card for each node, the links between them, and the messages in flight. */
export class Stage {
  #scene
  #cards
  /** Undefined unless the kind of scene has one. */
  #ring
  #flights = make('p.flights')
  #indexes = make('ol.cells.indexes', { 'aria-hidden': 'true' })
  #pairs
  #lines
  #links
  #messages = draw('svg.messages', { 'aria-hidden': 'true' })

  /** Clicks call `act(action, nodes)`. */
  constructor(scene, count, act) {
    this.#scene = scene
    this.#cards = Array.from({ length: count }, (_, node) => makeCard(node, act))
    this.#pairs = scene.links ?? this.#cards.flatMap((_, b) => this.#cards.slice(0, b).map((_, a) => [a, b]))
    this.#lines = draw('svg', { 'aria-hidden': 'true' }, ...this.#pairs.map(() => draw('line')))
    this.#links = make('div.links', {}, ...this.#pairs.map((pair) => makeLink(pair, act)))
    this.#ring = CARDS[scene.kind].hasRing ? new Ring(count) : undefined
    const nodes = this.#ring
      ? [
          make('div.network', {}, this.#ring.element, this.#flights),
          make('div.logs', {}, this.#indexes, ...this.#cards),
        ]
      : this.#cards
    const layout = this.#ring ? { 'data-ring': true } : { 'data-nodes': count }
    this.element = make('div.stage', layout, this.#lines, ...nodes, this.#links, this.#messages)
  }

  /** `faults` are those that are active at this instant. */
  show(frame, atMicros, faults, names, labels) {
    this.#showCards(frame.nodes, faults, names)
    if (this.#ring) this.#showRing(frame, atMicros, names, labels)
    const { width, places } = this.#measure()
    const lineBetween = (from, to) => [edgeOf(places[from], places[to]), edgeOf(places[to], places[from])]
    this.#showLinks(lineBetween, faults, names)
    showMessages(this.#messages, frame, atMicros, { labels, lineBetween, width, hasLabels: !this.#ring })
  }

  setDisabled(isDisabled) {
    for (const button of this.element.querySelectorAll('button')) change(button, { disabled: isDisabled })
  }

  /** The links of a ring are too close for labels, so one line names the messages in flight. */
  #showRing(frame, atMicros, names, labels) {
    this.#ring.show(frame.nodes, atMicros, names)
    change(this.#flights, {}, describeFlights(frame, atMicros, labels))
    const longest = frame.nodes.map(({ entries }) => entries).sort((a, b) => b.length - a.length)[0]
    repeat(
      this.#indexes,
      longest,
      () => make('li'),
      (item, { index }) => change(item, {}, String(index)),
    )
    change(this.#indexes, { 'data-title': words().raft.index })
  }

  #showCards(nodes, faults, names) {
    const { describe, ask: askKey } = CARDS[this.#scene.kind]
    const asked = this.#scene.asks(nodes)
    for (const [node, card] of this.#cards.entries()) {
      const view = nodes[node]
      const isUp = view.isUp ?? view.role !== 'down'
      const isPaused = faults.some(({ kind, nodes: [paused] }) => kind === 'pause' && paused === node)
      const {
        state,
        downState = words().role.down,
        detail,
        tone,
        cells,
        empty = '',
      } = describe(view, node, names)
      const [heading, buttons, status, list, nothing, more] = card.children
      change(card, { 'data-tone': !isUp ? 'down' : isPaused ? 'paused' : tone })
      change(heading, {}, names[node])
      change(status, {}, !isUp ? downState : isPaused ? `${words().paused} · ${state}` : state)
      repeat(list, cells, () => make('li', {}, make('b'), make('small')), showCell)
      change(nothing, { hidden: cells.length > 0 || empty === '' }, empty)
      change(more, { hidden: !detail }, detail || '')
      const [toggle, ask] = buttons.children
      const action = isUp ? 'crash' : 'start'
      change(
        toggle,
        { 'data-action': action, 'aria-label': words().of(words()[action], names[node]) },
        words()[action],
      )
      const request = words().ask[askKey]
      change(ask, { hidden: !asked.includes(node), 'aria-label': words().of(request, names[node]) }, request)
    }
  }

  #showLinks(lineBetween, faults, names) {
    for (const [place, [a, b]] of this.#pairs.entries()) {
      const [from, to] = lineBetween(a, b)
      const isCut = faults.some(
        ({ kind, nodes, others }) => kind === 'partition' && nodes[0] === a && others[0] === b,
      )
      change(this.#lines.children[place], { x1: from.x, y1: from.y, x2: to.x, y2: to.y, 'data-cut': isCut })
      const action = isCut ? 'join' : 'cut'
      const name = words()[action](names[a], names[b])
      const button = this.#links.children[place]
      change(button, { 'data-action': action, 'aria-label': name, title: name })
      button.style.left = `${(from.x + to.x) / 2}px`
      button.style.top = `${(from.y + to.y) / 2}px`
    }
  }

  /** The width of the stage, and the center and half size of each card, in px. */
  #measure() {
    const stage = this.element.getBoundingClientRect()
    const places = (this.#ring?.nodes ?? this.#cards).map((card) => {
      const { x, y, width, height } = card.getBoundingClientRect()
      const [halfWidth, halfHeight] = [width / 2, height / 2]
      return {
        x: x - stage.x + halfWidth,
        y: y - stage.y + halfHeight,
        halfWidth,
        halfHeight,
        isRound: Boolean(this.#ring),
      }
    })
    return { width: stage.width, places }
  }
}

function makeCard(node, act) {
  const toggle = make('button', { type: 'button' })
  const ask = make('button', { type: 'button', 'data-action': 'ask' })
  toggle.addEventListener('click', () => act(toggle.dataset.action, [node]))
  ask.addEventListener('click', () => act('ask', [node]))
  const parts = [
    make('h4'),
    make('p.buttons', {}, toggle, ask),
    make('p.state'),
    make('ol.cells'),
    make('p.empty'),
    make('p.detail'),
  ]
  return make('article.machine', { 'data-node': node }, ...parts)
}

function showCell(cell, { text, note = '', epoch, kind, name = `${text} ${note}` }) {
  const title = `${name.trim()}, ${words().entries[kind]}`
  change(cell, { 'data-cell': kind, 'data-colour': epoch && epoch % COLOURS, 'aria-label': title, title })
  change(cell.children[0], {}, text)
  change(cell.children[1], {}, note)
}

function makeLink(pair, act) {
  const button = make('button.link', { type: 'button' }, make('span', { 'aria-hidden': 'true' }))
  button.addEventListener('click', () => act(button.dataset.action, pair))
  return button
}

/** The point at which the line to another card leaves this one. */
function edgeOf({ x, y, halfWidth, halfHeight, isRound }, towards) {
  const [dx, dy] = [towards.x - x, towards.y - y]
  const share = isRound
    ? (halfWidth + RING_GAP) / Math.hypot(dx, dy)
    : Math.min(halfWidth / (Math.abs(dx) || 1e-9), halfHeight / (Math.abs(dy) || 1e-9), 1)
  return { x: x + dx * share, y: y + dy * share }
}
