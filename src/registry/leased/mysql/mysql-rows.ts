import { createHash } from 'node:crypto'
import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import { isDeniedObject, MYSQL_MAY_WRITE, type MysqlEngine } from '../../../sql/connection/index.ts'
import { openMysql } from '../../../sql/connection/mysql/index.ts'
import { ensureMysqlTables, NOW_MS } from '../../../sql/index.ts'
import type { ResolvedRegistryOptions } from '../../options.ts'
import { EMPTY_FINGERPRINT, type InstanceKey, type RegistryRows, SWEEP_ROWS } from '../sql/registry-rows.ts'
import { TableLookup } from '../sql/table-lookup.ts'
import { TABLE } from './table.ts'

const IS_LIVE = `expires_ms > ${NOW_MS.mysql}`
const IS_EXPIRED = `expires_ms <= ${NOW_MS.mysql}`
/** `$1` and `$2` are the keys, and `$3` is the digest. It is text, which a comparison would round to a floating-point number. */
const IS_INSTANCE = 'service_key = $1 and id_key = $2'
const DIGEST = 'cast($3 as signed)'
const LEASE_END = `${NOW_MS.mysql} + $4`

const PUT = `insert into fenbu_registry (service_key, id_key, digest, expires_ms, record, root, service, id)
select $1, $2, ${DIGEST}, ${LEASE_END}, from_base64($5), $6, $7, $8 from dual where ${MYSQL_MAY_WRITE}
on duplicate key update digest = ${DIGEST}, expires_ms = ${LEASE_END}, record = from_base64($5)`
const RENEW = `update fenbu_registry set expires_ms = ${LEASE_END} where ${IS_INSTANCE} and digest = ${DIGEST}
and ${MYSQL_MAY_WRITE}`
const IS_STORED = `select 1 as one from fenbu_registry where ${IS_INSTANCE} and digest = ${DIGEST} and record = from_base64($4)`
const REMOVE = `delete from fenbu_registry where ${IS_INSTANCE} and ${MYSQL_MAY_WRITE}`
const SERVICES = `select service from fenbu_registry where root = $1 and ${IS_LIVE}`

/** Parameter: keys of services. */
const SUMMARIES = `select service_key, cast(sum(if(${IS_LIVE}, digest, 0)) as char) as fingerprint, sum(${IS_EXPIRED}) as expired
from fenbu_registry where service_key in $1 group by service_key`
const RECORDS = `select id, to_base64(record) as record, cast(digest as char) as digest from fenbu_registry
where service_key = $1`
const LIVE_RECORDS = `${RECORDS} and ${IS_LIVE}`

const EXPIRED = `select distinct service_key from fenbu_registry where ${IS_EXPIRED} limit ${SWEEP_ROWS}`
/** Parameter: keys of services. With the order, a replica with `binlog_format = STATEMENT` deletes the same rows. */
const DELETE_EXPIRED = `delete from fenbu_registry where service_key in $1 and ${IS_EXPIRED} and ${MYSQL_MAY_WRITE}
order by service_key, id_key limit ${SWEEP_ROWS}`

/** Connections for reads: the probe, which decides the state of the connection, does not wait behind a large list. */
const READ_CONNECTIONS = 2

interface Summary {
  readonly service_key: string
  readonly fingerprint: string
  readonly expired: number | string
}

interface StoredRecord {
  readonly id: string
  readonly record: string
  readonly digest: string
}

export async function openMysqlRows(
  url: string,
  { root, sessionTimeoutMs, createTables }: ResolvedRegistryOptions,
): Promise<RegistryRows> {
  const reads = await openMysql(url, READ_CONNECTIONS)
  const writes = await openMysql(url, 1)
  const wanted = { module: 'registry', tables: [TABLE], createsTables: createTables }
  const table = new TableLookup('mysql', () => ensureMysqlTables(reads, wanted))

  const read = <Row>(
    engine: MysqlEngine,
    text: string,
    values: readonly unknown[],
    call: EngineCallOptions,
  ) => table.use(call.signal, () => engine.read<Row>(text, values, call))
  const write = (engine: MysqlEngine, text: string, values: readonly unknown[], call: EngineCallOptions) =>
    table.use(call.signal, () => engine.write(text, values, call))
  const serviceKeyOf = (service: string): string => sha256(`${root}/${service}`)
  const keysOf = ([service, id]: InstanceKey): readonly string[] => [serviceKeyOf(service), sha256(id)]

  /**
   * While the primary waits for a semi-synchronous replica, no provider can renew, and all leases expire. A reader therefore
   * believes an expiry only after a write of its own has committed. Until then its read fails, and its callers keep their list.
   */
  const confirmExpiry = (key: string, call: EngineCallOptions): Promise<unknown> =>
    write(reads, DELETE_EXPIRED, [[key]], call).catch((error: unknown) => {
      // A consumer's account may only be allowed to select.
      if (!isDeniedObject(Object(error).cause)) throw error
    })

  return {
    url: reads.url,
    dialect: 'mysql',
    async probe(call) {
      await read(reads, 'select 1 as one from fenbu_registry limit 0', [], call)
    },
    async put(key, { digest, record }, call) {
      await write(writes, PUT, [...keysOf(key), digest, sessionTimeoutMs, record, root, ...key], call)
    },
    async renew(key, digest, call) {
      return (await write(writes, RENEW, [...keysOf(key), digest, sessionTimeoutMs], call)) > 0
    },
    async isStored(key, { digest, record }, call) {
      return (await read(writes, IS_STORED, [...keysOf(key), digest, record], call)).length > 0
    },
    async remove(key, call) {
      await write(writes, REMOVE, keysOf(key), call)
    },
    async services(call) {
      const rows = await read<{ service: string }>(reads, SERVICES, [root], call)
      return [...new Set(rows.map(({ service }) => service))]
    },
    async fingerprints(services, call) {
      const names = new Map(services.map((service) => [serviceKeyOf(service), service]))
      const rows = await read<Summary>(reads, SUMMARIES, [[...names.keys()]], call)
      return new Map(rows.map(({ service_key: key, fingerprint }) => [names.get(key)!, fingerprint]))
    },
    async read(service, known, call) {
      const key = serviceKeyOf(service)
      const [summary] = await read<Summary>(reads, SUMMARIES, [[key]], call)
      const fingerprint = summary?.fingerprint ?? EMPTY_FINGERPRINT
      if (summary === undefined || fingerprint === known) return { fingerprint, records: new Map() }

      // Without a confirmation, a row that has expired since the summary still counts. The next poll notices it.
      const hasExpired = Number(summary.expired) > 0
      if (hasExpired) await confirmExpiry(key, call)
      const rows = await read<StoredRecord>(reads, hasExpired ? LIVE_RECORDS : RECORDS, [key], call)

      // The rows may have changed since the summary, so their fingerprint is computed again.
      const sum = String(rows.reduce((total, { digest }) => total + BigInt(digest), 0n))
      return {
        fingerprint: sum,
        records: new Map(sum === known ? [] : rows.map(({ id, record }) => [id, record])),
      }
    },
    async sweep(call) {
      const rows = await read<Pick<Summary, 'service_key'>>(reads, EXPIRED, [], call)
      if (rows.length === 0) return 0
      return await write(reads, DELETE_EXPIRED, [rows.map(({ service_key: key }) => key)], call)
    },
    async close() {
      await Promise.all([reads.close(), writes.close()])
    },
  }
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
