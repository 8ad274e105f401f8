import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import { openPostgres, type PostgresEngine } from '../../../sql/connection/postgres/index.ts'
import type { ResolvedRegistryOptions } from '../../options.ts'
import type { RegistryRows } from '../sql/registry-rows.ts'
import { TableLookup } from '../sql/table-lookup.ts'
import { type RegistryStatements, registryStatements } from './statements.ts'
import { namedSchemaOf, registryTableOf } from './table.ts'

interface ListRow {
  readonly fingerprint: string
  readonly id: string | null
  readonly record: string | null
}

export async function openPostgresRows(
  url: string,
  { root, sessionTimeoutMs, createTables }: ResolvedRegistryOptions,
): Promise<RegistryRows> {
  const schema = namedSchemaOf(url)
  const reads = await openPostgres(url)
  const writes = await openPostgres(url)
  const table = new TableLookup('postgres', () =>
    registryTableOf(reads, schema, createTables).then(registryStatements),
  )
  const query = <Row>(
    engine: PostgresEngine,
    name: keyof RegistryStatements,
    values: readonly unknown[],
    call: EngineCallOptions,
  ): Promise<readonly Row[]> =>
    table.use(call.signal, (statements) => engine.query<Row>(statements[name], values, call))

  // The URL also selects the cache file, which deployments in different schemas must not share.
  const separator = reads.url.includes('?') ? '&' : '?'
  return {
    url: schema === undefined ? reads.url : `${reads.url}${separator}fenbu_schema=${schema}`,
    dialect: 'postgres',
    async probe(call) {
      // It decides the state of the connection, so it runs ahead of queued reads.
      await query(reads, 'probe', [], { ...call, isRenewal: true })
    },
    async put(key, { digest, record }, call) {
      await query(writes, 'put', [root, ...key, digest, sessionTimeoutMs, record], call)
    },
    async renew(key, digest, call) {
      return (await query(writes, 'renew', [root, ...key, digest, sessionTimeoutMs], call)).length > 0
    },
    async isStored(key, { digest, record }, call) {
      return (await query(writes, 'isStored', [root, ...key, digest, record], call)).length > 0
    },
    async remove(key, call) {
      await query(writes, 'remove', [root, ...key], call)
    },
    async services(call) {
      const rows = await query<{ service: string }>(reads, 'services', [root], call)
      return rows.map(({ service }) => service)
    },
    async fingerprints(services, call) {
      const rows = await query<{ service: string; fingerprint: string }>(
        reads,
        'poll',
        [root, services],
        call,
      )
      return new Map(rows.map(({ service, fingerprint }) => [service, fingerprint]))
    },
    async read(service, known, call) {
      const rows = await query<ListRow>(reads, 'read', [root, service, known ?? ''], call)
      const records = new Map<string, string>()
      for (const { id, record } of rows) if (id !== null && record !== null) records.set(id, record)
      return { fingerprint: rows[0]?.fingerprint, records }
    },
    // It runs on the connection for reads, so that no renewal waits for it.
    sweep: async (call) => (await query(reads, 'sweep', [], call)).length,
    async close() {
      await Promise.all([reads.close(), writes.close()])
    },
  }
}
