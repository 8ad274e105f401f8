import { entriesText } from '../../../build/sim/models/lab/index.js'
import { words } from './words.js'

const STORED = ['volatile', 'durable']
const TONES = { leader: 'leader', candidate: 'waiting' }

/**
 * The presentation of each kind of scene. `names` and `ask` are keys of the dictionary. `describe` turns the view of a
 * node into the contents of its card, and `stored` names the contents of a write for the event log. With `hasRing`,
 * the links join small nodes in a ring, and the cards are the rows of a table of logs.
 */
export const CARDS = {
  raft: logCard('term'),
  'raft-ring': { ...logCard('term'), describe: describeRaft, stored: undefined, hasRing: true },
  zab: logCard('epoch'),
  'multi-paxos': logCard('ballot'),
  paxos: { names: 'servers', ask: 'propose', legend: STORED, describe: describeAcceptor },
  commit: { names: 'commit', ask: 'transfer', legend: STORED, describe: describeStock, stored: recordsIn },
  replica: { names: 'servers', ask: 'visit', legend: [], describe: describeReplica },
  lock: { names: 'lock', ask: 'write', legend: ['durable'], describe: describeLock },
  snowflake: { names: 'snowflake', ask: 'id', legend: ['memory', 'durable'], describe: describeIds },
}

/** `epochWord` is the protocol's word for a period of leadership. */
function logCard(epochWord) {
  return {
    names: 'servers',
    ask: 'write',
    legend: [...STORED, 'committed'],
    describe: ({ role, epoch, commitIndex, entries, znode }) => ({
      state: `${words().role[role]} · ${words().epochs[epochWord](epoch)}`,
      detail: znode && words().znode(znode.path, znode.value, znode.version),
      tone: TONES[role],
      empty: words().emptyLog,
      cells: entries.map(({ index, epoch: own, text, isDurable, zxid }) => ({
        text: text || '·',
        note: zxid ?? String(own),
        epoch: own,
        kind: index <= commitIndex ? 'committed' : storedKind(isDurable),
        name: words().entry(index, words().epochs[epochWord](own), text),
      })),
    }),
    stored: ({ write }) =>
      write &&
      (entriesText(write.entries) || (write.journal ? words().votes : words().hardStates[epochWord])),
  }
}

function describeRaft(view, node, names) {
  const { role, votedFor, votes, replicas, commitIndex } = view
  const { raft } = words()
  // The last uncommitted entry that a follower has, or else the first one.
  const index =
    Math.max(
      commitIndex,
      replicas.findLastIndex((count) => count > 1),
    ) + 1
  const details = {
    leader: index <= replicas.length && raft.replicas(index, replicas[index - 1], names.length),
    candidate: raft.votes(votes.length, names.length),
  }
  const vote = votedFor !== undefined && votedFor !== node && raft.votedFor(names[votedFor])
  const card = logCard('term').describe(view)
  return { ...card, downState: card.state, detail: details[role] ?? vote, empty: '' }
}

function describeAcceptor({ promised, accepted, isDurable, chosen }) {
  const kind = storedKind(isDurable)
  const cells = []
  if (promised) cells.push({ text: promised, note: words().paxos.promised, kind })
  if (accepted)
    cells.push({ text: `${accepted.ballot}, ${accepted.value}`, note: words().paxos.accepted, kind })
  const state = chosen ? words().paxos.chosen(chosen) : words().paxos.open
  return { state, tone: chosen && 'leader', cells, empty: words().paxos.empty }
}

function describeStock({ records, count, uncommittedCount, isLocked }, node) {
  const stock = isLocked
    ? `${words().pieces(`${count} → ${uncommittedCount}`)} · ${words().locked}`
    : `${words().pieces(count)} · ${words().free}`
  return {
    state: node === 0 ? words().up : stock,
    tone: node === 0 ? 'leader' : isLocked && 'waiting',
    empty: words().noRecords,
    cells: records
      .filter(({ type }) => type in words().record)
      .map(({ type, isDurable }) => ({ text: words().record[type], kind: storedKind(isDurable) })),
  }
}

function recordsIn({ records }) {
  return records.flatMap(({ type }) => words().record[type] ?? []).join(', ')
}

function describeReplica({ isUp, role, count }) {
  return {
    state: words().role[role ?? 'replica'],
    tone: TONES[role],
    cells: [],
    detail: isUp && words().visitors(count),
  }
}

function describeLock({ queue, isBusy, token, writes }, node, names) {
  const { lock } = words()
  const cell = (text, token) => ({ text, note: `token ${token}`, kind: 'durable' })
  if (node === 0) {
    const state = queue.length > 0 ? lock.heldBy(names[queue[0].node]) : words().free
    return { state, cells: queue.map((entry) => cell(names[entry.node], entry.token)), empty: lock.noQueue }
  }
  if (node === names.length - 1) {
    const state = writes.length > 0 ? `x = ${writes.at(-1).value}` : words().up
    return { state, cells: writes.map((write) => cell(write.value, write.token)), empty: lock.noWrites }
  }
  if (token) return { state: lock.holds(token), tone: 'leader', cells: [] }
  return { state: isBusy ? lock.waits : lock.idle, tone: isBusy && 'waiting', cells: [] }
}

function describeIds({ clockMs, ids }, node) {
  return {
    state: node === 0 ? words().snowflake.clock(clockMs) : words().snowflake.rows(ids.length),
    empty: words().snowflake.empty,
    cells: ids.map((text) => ({ text, kind: node === 0 ? 'memory' : 'durable' })),
  }
}

function storedKind(isDurable) {
  return isDurable ? 'durable' : 'volatile'
}
