// The global transaction ids (GTIDs) of MySQL and MariaDB, in one form.

/** The first and the last of consecutive transaction numbers. */
type Interval = readonly [first: bigint, last: bigint]

/** The numbers of the transactions, by their origin: a server with a tag on MySQL, or with a domain on MariaDB. */
export type GtidSet = ReadonlyMap<string, readonly Interval[]>

/** `domain-server-sequence`. It stands for all earlier transactions of that server in the domain. */
const MARIADB_GTID = /^(\d{1,10}-\d{1,10})-(\d{1,20})$/
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/
const INTERVAL = /^(\d{1,20})(?:-(\d{1,20}))?$/
/** Since MySQL 8.3. A tag applies to the intervals that follow it. */
const TAG = /^[a-z_]\w{0,31}$/

/** Parses `gtid_executed` of MySQL or a position of MariaDB, without white space. Undefined for an empty or any other text. */
export function parseGtidSet(text: string): GtidSet | undefined {
  const set = new Map<string, Interval[]>()
  const add = (origin: string, first: string, last = first): void => {
    const intervals = set.get(origin) ?? []
    intervals.push([BigInt(first), BigInt(last)])
    set.set(origin, intervals)
  }

  for (const item of text.split(',')) {
    // MariaDB gives the numbers of lost transactions to those of the next primary, so the server belongs to the origin.
    const [, origin, sequence] = MARIADB_GTID.exec(item) ?? []
    if (origin !== undefined) {
      add(origin, '1', sequence)
      continue
    }

    const [uuid = '', ...parts] = item.split(':')
    if (!UUID.test(uuid) || !INTERVAL.test(parts.at(-1) ?? '')) return undefined
    let tag = ''
    for (const part of parts) {
      const [, first, last] = INTERVAL.exec(part) ?? []
      if (first !== undefined) add(`${uuid}:${tag}`, first, last)
      else if (TAG.test(part)) tag = part
      else return undefined
    }
  }
  return set
}

/** The origins of the transactions of `wanted` that `present` lacks. `present` comes from a server, which merges adjacent intervals. */
export function missingOrigins(present: GtidSet, wanted: GtidSet): string[] {
  return [...wanted].flatMap(([origin, intervals]) => {
    const isPresent = ([first, last]: Interval): boolean =>
      present.get(origin)?.some(([from, to]) => from <= first && last <= to) ?? false
    return intervals.every(isPresent) ? [] : [origin]
  })
}

/** True if several servers have written in one domain of MariaDB, as after a failover. */
export function hasFormerWriter(set: GtidSet): boolean {
  const domains = [...set.keys()].flatMap((origin) => /^(\d+)-\d+$/.exec(origin)?.[1] ?? [])
  return new Set(domains).size < domains.length
}
