import { change, make, repeat } from './dom.js'
import { words } from './words.js'

/** The body of a node's card, for each kind of scene. */
export const BODIES = { raft: { make: makeLog, show: showLog }, commit: { make: makeStock, show: showStock } }

function makeLog() {
  return make('div', {}, make('p.state'), make('ol.log'), make('p.empty'))
}

function showLog(body, { role, epoch, commitIndex, entries }) {
  const [state, log, empty] = body.children
  change(state, {}, `${words().role[role]}${role === 'down' ? '' : ` · ${words().term(epoch)}`}`)
  change(empty, { hidden: entries.length > 0 }, words().emptyLog)
  repeat(
    log,
    entries,
    () => make('li', {}, make('b'), make('small')),
    (cell, entry) => {
      const { index, epoch: term, text, isDurable } = entry
      const isCommitted = index <= commitIndex
      const kind = words().entries[isCommitted ? 'committed' : isDurable ? 'durable' : 'volatile']
      const name = `${words().entry(index, term, text)}, ${kind}`
      change(cell, {
        'data-durable': isDurable,
        'data-committed': isCommitted,
        'aria-label': name,
        title: name,
      })
      change(cell.children[0], {}, text || '·')
      change(cell.children[1], {}, term)
    },
  )
}

function makeStock() {
  return make('div', {}, make('p.state'), make('ol.log.records'), make('p.empty'))
}

function showStock(body, { isUp, records, count, isLocked }, number) {
  const [state, log, empty] = body.children
  const kept = `${words().pieces(count)} · ${isLocked ? words().locked : words().free}`
  change(state, { 'data-locked': isLocked }, !isUp ? words().role.down : number === 0 ? words().up : kept)
  const shown = records.filter(({ type }) => type in words().record)
  change(empty, { hidden: shown.length > 0 }, words().noRecords)
  repeat(
    log,
    shown,
    () => make('li'),
    (cell, { type, isDurable }) => {
      const title = words().entries[isDurable ? 'durable' : 'volatile']
      change(cell, { 'data-durable': isDurable, title }, words().record[type])
    },
  )
}
