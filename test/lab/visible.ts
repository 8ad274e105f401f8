import type { SceneRun } from '../../sim/models/lab/scenario.ts'
import { WORDS } from '../../web/lab/page/dictionary.js'

const { notes, remarks, nodes: NAMES } = WORDS.en

/** The lines of the diagram up to an instant, such as `n1 > n2 n3(lost): RequestVote(1)` or `n2 crash`. */
export function diagramLines({ scene, spaceTime }: SceneRun, atMicros: number): string[] {
  const names = NAMES[scene.kind] ?? NAMES.servers
  return spaceTime.notes
    .filter((note) => note.atMicros <= atMicros)
    .map(({ node, type, text, remark, y }) => {
      if (remark) return `${names[node]} ${remarks[remark.type](remark.values, names)}`
      if (type !== 'sent') return `${names[node]} ${notes[type](text)}`
      const receivers = spaceTime.arrows
        .filter(({ sentY }) => sentY === y)
        .map(
          ({ to, receivedY, isPending }) => names[to] + (isPending ? '(pending)' : receivedY ? '' : '(lost)'),
        )
      return `${names[node]} > ${receivers.join(' ')}: ${text}`
    })
}

/** The state of the cluster view at an instant: a line for each card and each cut link, and the violated invariant. */
export function stateLines({ scene, plan, playback }: SceneRun, atMicros: number): string[] {
  const names = NAMES[scene.kind] ?? NAMES.servers
  const { violation } = playback
  const isActive = ({ atMs, forMs }) =>
    Math.round(atMs * 1000) <= atMicros && atMicros < Math.round((atMs + forMs) * 1000)
  const cuts = plan.faults.filter((fault) => fault.kind === 'partition' && isActive(fault))
  return [
    ...playback.frame(playback.frameAt(atMicros)).nodes.map((view, node) => `${names[node]} = ${card(view)}`),
    `cut: ${cuts.map(({ nodes, others }) => `${names[nodes[0]]}-${names[others[0]]}`).join(' ') || 'none'}`,
    violation && Math.round(violation.atMs * 1000) <= atMicros
      ? `violated: ${violation.invariant}`
      : 'invariants hold',
  ]
}

/** A log reads `[·1 a1 | b2]`: values with their terms, and the uncommitted ones after the bar. */
function card(view): string {
  if (view.entries) {
    const { role, epoch, entries, commitIndex, votes = [], timer, znode } = view
    const cells = entries.map(({ text, epoch: own, zxid }) => (text || '·') + (zxid ?? own))
    const log = cells.toSpliced(commitIndex, 0, ...(commitIndex < cells.length ? ['|'] : [])).join(' ')
    const more = [
      votes.length > 0 && `votes ${votes.length}`,
      timer && 'timer',
      znode && `${znode.value} v${znode.version}`,
    ]
    return [role, epoch, `[${log}]`, ...more.filter(Boolean)].join(' ')
  }
  if (view.records) {
    const records = view.records.map(({ type }) => type).join(' ')
    return `${view.isUp ? view.count : 'down'} ${view.isLocked ? 'locked' : 'free'} [${records}]`
  }
  if (view.writes)
    return `token ${view.token ?? '-'} [${view.writes.map(({ value, token }) => value + token).join(' ')}]`
  if (view.ids) return `[${view.ids.join(' ')}]`
  if ('count' in view) return `${view.count} visitors`
  return `promised ${view.promised ?? '-'}, accepted ${view.accepted?.value ?? '-'}, chosen ${view.chosen ?? '-'}`
}
