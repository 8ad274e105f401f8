import { render, type Statement, type Template } from '../../compile/template.ts'
import {
  type Analysis,
  type Catalog,
  type Flavor,
  type KeyLookup,
  keyLookupOf,
  type Shard,
  shardOfLookup,
} from '../../core/index.ts'

const ENTRIES_MAX = 500
const SQL_LENGTH_MAX = 4_000

interface Entry {
  readonly lookup: KeyLookup
  /** The analysis of the first statement with this text. */
  readonly analysis: Analysis
  /** The text for each actual table, by suffix. */
  readonly texts: Map<string, string>
}

/** Routes recurring lookups by key without planning them again. */
export class LookupCache {
  readonly #entries = new Map<string, Entry>()

  /** Call it for a statement that was planned without a hint and needs one shard. */
  add({ sql, parameters }: Template, analysis: Analysis): void {
    const lookup = sql.length <= SQL_LENGTH_MAX ? keyLookupOf(analysis, parameters) : undefined
    if (!lookup) return
    if (this.#entries.size >= ENTRIES_MAX) this.#entries.clear()
    this.#entries.set(sql, { lookup, analysis, texts: new Map() })
  }

  find(
    template: Template,
    catalog: Catalog,
    flavor: Flavor,
  ): { analysis: Analysis; shard: Shard; statement: Statement } | undefined {
    const { sql, parameters, holes } = template
    // Without holes, the same text is raw SQL.
    const entry = holes.length > 0 && sql.length <= SQL_LENGTH_MAX ? this.#entries.get(sql) : undefined
    const shard = entry && shardOfLookup(entry.lookup, parameters, catalog, flavor)
    if (!shard) return undefined
    let text = entry.texts.get(shard.suffix)
    if (text === undefined) {
      text = render(template, () => shard.suffix).sql
      entry.texts.set(shard.suffix, text)
    }
    return { analysis: entry.analysis, shard, statement: { sql: text, parameters } }
  }
}
