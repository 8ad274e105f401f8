import type { CreateTableNode } from 'kysely'
import {
  type Analysis,
  ast,
  type Catalog,
  dalError,
  type Flavor,
  type Node,
  type Plan,
} from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import type { SessionOrigin, SessionSetup } from '../../runtime/cluster.ts'
import { withSql } from '../layout/findings.ts'
import {
  differenceIn,
  differingSettings,
  isSessionSetting,
  literalOf,
  readSettings,
  type Settings,
  trySetting,
} from '../layout/source-settings.ts'
import { dependsOnSetting } from './setting-dependence.ts'

const NAMES_COLLATION = /\b(?:collate|char(?:acter\s+)?set)\b/i

/** The knowledge about the settings of one source. */
interface SourceState {
  readonly name: string
  /** The values of its latest connection. Undefined until it has answered. */
  values: Settings | undefined
  /** The session settings in which any of its connections has differed from the first source. */
  readonly adjusted: Set<string>
  /** The settings in which it differs, and for which its sessions cannot take the first source's value. */
  readonly unmet: Set<string>
}

/**
 * Gives every session of `sharded()` the settings of the first source, so that a result does not depend on the source of a row.
 * Each connection is compared once, which also covers a replica and the server after a failover. If a value cannot be set, the
 * statements that depend on it are refused in that source.
 *
 * The values are those of the first connection to the first source. Until there is one, the other sources keep their own.
 */
export class FirstSourceSettings implements SessionSetup {
  /** Changes when a source gets an unmet setting, which outdates the plans that were checked before. */
  version = 0
  readonly #flavor: Flavor
  readonly #sources: readonly SourceState[]
  #wanted: Settings | undefined
  /** By connection: its own values until it has been compared, and then true. */
  readonly #connections = new WeakMap<object, Settings | true>()

  constructor(flavor: Flavor, names: readonly string[]) {
    this.#flavor = flavor
    this.#sources = names.map((name) => ({ name, values: undefined, adjusted: new Set(), unmet: new Set() }))
  }

  prepare(session: Session, source: number, origin: SessionOrigin): Promise<void> | undefined {
    if (origin === 'lent' || origin === 'application')
      return this.#sources[source]!.adjusted.size > 0 ? this.#prepareLent(session, source, origin) : undefined

    const known = this.#connections.get(session.identity)
    if (known === true || (known && !this.#wanted)) return undefined
    return this.#prepareOwn(session, source, origin === 'replica', known)
  }

  /**
   * Refuses a statement whose answer depends on a setting that one of its sources does not share with the first. If any source
   * could answer it, the returned plan keeps it in the first.
   */
  checked(plan: Plan, analysis: Analysis, catalog: Catalog): Plan {
    if (this.version === 0) return plan
    const depends = (name: string): boolean => dependsOnSetting(name, analysis, catalog)

    const parts = plan.type === 'single' ? [plan.unit] : plan.type === 'merge' ? plan.shards : plan.units
    for (const source of new Set(parts.map((part) => part.source)))
      for (const name of this.#sources[source]!.unmet) if (depends(name)) throw this.#refusal(source, name)

    if (plan.type !== 'single' || !plan.isPortable) return plan
    return { ...plan, isPortable: !this.#sources.some(({ unmet }) => [...unmet].some(depends)) }
  }

  /** The default collation of the first source on MySQL, once that has answered. */
  get collation(): string {
    return this.#wanted!['collation_database']!
  }

  /** On MySQL, gives a new table the collation that it would inherit in the first source. Raw SQL must name one itself. */
  withCollation(node: Node, sql: string): Node {
    const source = this.#sources.findIndex(({ unmet }) => unmet.has('collation_database'))
    if (source < 0) return node

    if (ast.is(node, 'RawNode') && /^\s*create\s+table\b/i.test(sql) && !NAMES_COLLATION.test(sql))
      throw this.#refusal(source, 'collation_database')
    if (!ast.is(node, 'CreateTableNode') || node.selectQuery) return node

    const { endModifiers = [] } = node
    const texts = endModifiers.flatMap((each) => (ast.is(each, 'RawNode') ? each.sqlFragments : []))
    if (NAMES_COLLATION.test(texts.join(' '))) return node
    const collate = ast.raw([`collate ${this.collation}`])
    return { ...node, endModifiers: [collate, ...endModifiers] } as CreateTableNode
  }

  async #prepareOwn(
    session: Session,
    source: number,
    isReplica: boolean,
    known: Settings | undefined,
  ): Promise<void> {
    const own = known ?? (await readSettings(session, 'session'))
    this.#connections.set(session.identity, own)
    if (!isReplica) this.#note(source, own)

    const wanted = this.#wanted
    if (!wanted) return
    for (const name of differingSettings(own, wanted).filter(isSessionSetting)) {
      // A read that a replica fails is repeated on the primary.
      if (isReplica) await session.set!(name, literalOf(wanted[name]!))
      else if (!(await trySetting(session, name, wanted))) this.#addUnmet(source, name)
    }
    this.#connections.set(session.identity, true)
  }

  /** A coordinator takes its connections from the driver's pool, so each of its branches gets the settings again. */
  async #prepareLent(session: Session, source: number, origin: 'lent' | 'application'): Promise<void> {
    const wanted = this.#wanted!
    const { name: label, adjusted, unmet } = this.#sources[source]!
    const names = [...adjusted].filter((name) => !unmet.has(name))
    if (origin === 'lent' || session.hasLocalSettings) {
      for (const name of names) await session.set!(name, literalOf(wanted[name]!))
      return
    }

    // The setting would outlast the transaction on a connection that belongs to the application.
    const differing = differingSettings(await readSettings(session, 'session'), wanted)
    const missing = names.filter((name) => differing.includes(name))
    if (missing.length === 0) return
    const assignments = missing.map((name) => `${name} = ${literalOf(wanted[name]!)}`).join(', ')
    throw dalError(
      'DAL_SETTINGS_DIFFER',
      `the connections of transactions.databases.${label} differ from ${this.#sources[0]!.name} in ${missing.join(', ')}; run this on each new connection of that pool: set ${assignments}`,
    )
  }

  #note(source: number, own: Settings): void {
    this.#sources[source]!.values = own
    if (source === 0) this.#wanted ??= own
    if (!this.#wanted) return

    for (const [each, { values, adjusted }] of this.#sources.entries())
      for (const name of values ? differingSettings(values, this.#wanted) : []) {
        if (isSessionSetting(name)) adjusted.add(name)
        else this.#addUnmet(each, name)
      }
  }

  #addUnmet(source: number, name: string): void {
    const { unmet } = this.#sources[source]!
    if (!unmet.has(name)) this.version++
    unmet.add(name)
  }

  #refusal(source: number, name: string): Error {
    const own = this.#sources[source]!
    const { difference, advice, sql } = differenceIn(
      this.#flavor,
      name,
      { source: this.#sources[0]!.name, values: this.#wanted! },
      { source: own.name, values: own.values! },
    )
    const problem = `the result of this statement depends on a setting: ${difference}`
    if (isSessionSetting(name))
      return dalError(
        'DAL_SETTINGS_DIFFER',
        `${problem}, which refuses the first value; give all sources a value that each accepts, and restart the process`,
      )
    return dalError('DAL_COLLATION', withSql(`${problem}; name a collation with collate, or ${advice}`, sql))
  }
}
