import type { Session, Watches } from '../../../../protocols/zookeeper/internal.ts'
import { type EnsembleMember, ensembleSettings } from './ensemble.ts'
import { type ResolvedServerOptions, SESSION_TICKS } from './options.ts'
import type { SessionOwner } from './session-owner.ts'

/** The live server state that the listing four-letter words read. */
export interface Inventory {
  readonly options: ResolvedServerOptions
  readonly members: readonly EnsembleMember[]
  readonly owners: Iterable<SessionOwner>
  readonly sessions: Iterable<Session>
  readonly watches: Watches<SessionOwner>
}

/** Longer lists are truncated, because building them blocks the server. */
const LINES_MAX = 10_000

/** The four-letter words that list connections, sessions and watches, in ZooKeeper's format. */
export const LISTS: Readonly<Record<string, (inventory: Inventory) => string>> = {
  conf: ({ options: { tickMs }, members }) =>
    [
      `tickTime=${tickMs}`,
      'maxClientCnxns=0',
      `minSessionTimeout=${tickMs * SESSION_TICKS.MIN}`,
      `maxSessionTimeout=${tickMs * SESSION_TICKS.MAX}`,
      ...ensembleSettings(members),
      '',
    ].join('\n'),
  cons: ({ owners }) => listed(connections(owners)),
  dump: ({ sessions }) => {
    const all = [...sessions]
    const owners = all.filter(({ ephemerals }) => ephemerals.size > 0)
    const ids = all.map(({ id, timeoutMs }) => `${hex(id)}\t${timeoutMs}ms`)
    const nodes = grouped(owners.map(({ id, ephemerals }) => [`${hex(id)}:`, ephemerals]))
    return `Sessions (${all.length}):\n${listed(ids)}ephemeral nodes dump:\nSessions with Ephemerals (${owners.length}):\n${listed(nodes)}`
  },
  wchs: ({ watches }) =>
    `${watches.watcherCount} connections watching ${watches.pathCount} paths\nTotal watches:${watches.count}\n`,
  wchc: ({ watches }) =>
    listed(grouped(map(watches.byWatcher(), ([watcher, paths]) => [idOf(watcher), paths]))),
  wchp: ({ watches }) =>
    listed(grouped(map(watches.byPath(), ([path, watchers]) => [path, map(watchers, idOf)]))),
}

function* connections(owners: Iterable<SessionOwner>): Generator<string> {
  for (const owner of owners) {
    const { id, timeoutMs } = owner.session!
    yield `${owner.describe().trimEnd().slice(0, -1)},sid=${hex(id)},to=${timeoutMs})`
  }
}

/** A line for each group, and one with a tab for each of its members. */
function* grouped(groups: Iterable<readonly [string, Iterable<string>]>): Generator<string> {
  for (const [name, members] of groups) {
    yield name
    for (const member of members) yield `\t${member}`
  }
}

function* map<From, To>(items: Iterable<From>, change: (item: From) => To): Generator<To> {
  for (const item of items) yield change(item)
}

function listed(lines: Iterable<string>): string {
  const shown: string[] = []
  for (const line of lines) {
    if (shown.length === LINES_MAX) return `${shown.join('\n')}\n... and more than ${LINES_MAX} lines\n`
    shown.push(line)
  }
  return shown.map((line) => `${line}\n`).join('')
}

function idOf({ session }: SessionOwner): string {
  return hex(session!.id)
}

function hex(id: bigint): string {
  return `0x${BigInt.asUintN(64, id).toString(16)}`
}
