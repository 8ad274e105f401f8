import { change, draw, find, make } from './dom.js'
import { BODIES } from './machines.js'
import { words } from './words.js'

const stage = find('#stage')
const lines = draw('svg', { 'aria-hidden': 'true' })
const links = make('div.links')
let cards = []
/** All pairs of node numbers. */
let pairs = []
let body

/** Builds the nodes' cards and links, with the layer `above` on top. Clicks call `act(action, nodes)`. */
export function setStage(kind, count, act, above) {
  body = BODIES[kind]
  cards = Array.from({ length: count }, (_, node) => makeCard(node, act))
  pairs = cards.flatMap((_, b) => cards.slice(0, b).map((_, a) => [a, b]))
  lines.replaceChildren(...pairs.map(() => draw('line')))
  links.replaceChildren(...pairs.map((pair) => makeLink(pair, act)))
  stage.replaceChildren(lines, ...cards, links, above)
}

function makeCard(node, act) {
  const toggle = make('button', { type: 'button' })
  const ask = make('button', { type: 'button', 'data-action': 'ask' })
  toggle.addEventListener('click', () => act(toggle.dataset.action, [node]))
  ask.addEventListener('click', () => act('ask', [node]))
  const buttons = make('p.buttons', {}, toggle, ask)
  return make('article.machine', { 'data-node': node }, make('h3'), body.make(), buttons)
}

function makeLink(pair, act) {
  const button = make('button.link', { type: 'button' }, make('span', { 'aria-hidden': 'true' }))
  button.addEventListener('click', () => act(button.dataset.action, pair))
  return button
}

/** `asked` is the node to which a client request would go. */
export function showMachines({ nodes }, kind, names, asked) {
  for (const [node, card] of cards.entries()) {
    const view = nodes[node]
    const isUp = view.isUp ?? view.role !== 'down'
    const role = view.role ?? (node === 0 ? 'leader' : 'follower')
    const [heading, inside, buttons] = card.children
    const [toggle, ask] = buttons.children
    const action = isUp ? 'crash' : 'start'
    change(card, { 'data-up': isUp, 'data-role': role, 'data-locked': view.isLocked })
    change(heading, {}, names[node])
    body.show(inside, view, node)
    const label = words().of(words()[action], names[node])
    change(toggle, { 'data-action': action, 'aria-label': label }, words()[action])
    change(ask, { hidden: node !== asked }, words().ask[kind])
  }
}

/** `cuts` are the pairs whose link is cut. */
export function showLinks(names, cuts) {
  const places = positionsOfMachines()
  for (const [place, [a, b]] of pairs.entries()) {
    const [from, to] = lineBetween(places[a], places[b])
    const isCut = cuts.some(([one, other]) => one === a && other === b)
    change(lines.children[place], { x1: from.x, y1: from.y, x2: to.x, y2: to.y, 'data-cut': isCut })
    const action = isCut ? 'join' : 'cut'
    const name = words()[action](names[a], names[b])
    const button = links.children[place]
    change(button, { 'data-action': action, 'aria-label': name, title: name })
    button.style.left = `${(from.x + to.x) / 2}px`
    button.style.top = `${(from.y + to.y) / 2}px`
  }
}

/** The center and half size of each card, in px. */
export function positionsOfMachines() {
  const { left, top } = stage.getBoundingClientRect()
  return cards.map((card) => {
    const { x, y, width, height } = card.getBoundingClientRect()
    return { x: x - left + width / 2, y: y - top + height / 2, halfWidth: width / 2, halfHeight: height / 2 }
  })
}

/** The line from the edge of one card to the edge of the other. */
export function lineBetween(from, to) {
  return [edgeOf(from, to), edgeOf(to, from)]
}

function edgeOf({ x, y, halfWidth, halfHeight }, towards) {
  const [dx, dy] = [towards.x - x, towards.y - y]
  const share = Math.min(halfWidth / (Math.abs(dx) || 1e-9), halfHeight / (Math.abs(dy) || 1e-9), 1)
  return { x: x + dx * share, y: y + dy * share }
}
