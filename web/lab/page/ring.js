import { change, make } from './dom.js'
import { words } from './words.js'

/** The nodes of a Raft cluster in a ring, each with its election timer and the votes that it has collected. */
export class Ring {
  /** The elements that the links join. */
  nodes

  constructor(count) {
    this.nodes = Array.from({ length: count }, (_, node) => {
      const angle = (2 * Math.PI * node) / count
      const pips = Array.from({ length: count }, () => make('i'))
      const element = make('div.peer', {}, make('b'), make('small'), make('span.votes', {}, ...pips))
      element.style.setProperty('--x', Math.sin(angle).toFixed(3))
      element.style.setProperty('--y', (-Math.cos(angle)).toFixed(3))
      return element
    })
    this.element = make('div.ring', {}, ...this.nodes)
  }

  show(views, atMicros, names) {
    for (const [node, element] of this.nodes.entries()) {
      const { role, timer, votes } = views[node]
      const leftMs = timer ? Math.max(0, timer.expiresMs - atMicros / 1000) : 0
      const [name, time, pips] = element.children
      change(element, { 'data-role': role })
      element.style.setProperty('--left', timer ? Math.min(1, leftMs / timer.timeoutMs).toFixed(3) : '1')
      change(name, {}, names[node])
      change(time, {}, timer ? `${Math.ceil(leftMs)} ms` : (words().raft.ring[role] ?? ''))
      change(pips, { hidden: role !== 'candidate' })
      for (const [place, pip] of [...pips.children].entries())
        change(pip, { 'data-granted': place < votes.length })
    }
  }
}
