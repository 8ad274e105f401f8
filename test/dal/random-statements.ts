// Random rows and statements for the differential test.
import { sql } from 'kysely'

export const TABLES = {
  orders: { key: 'user_id', tablesPerSource: 2 },
  items: { key: 'user_id', boundTo: 'orders' },
  ledger: {
    key: 'user_id',
    ranges: [
      { below: -5, source: 'ds1' },
      { below: 3, source: 'ds0' },
      { below: 7, source: 'ds1' },
      { below: 8, source: 'ds0' },
      { source: 'ds0' },
    ],
  },
  tags: { key: 'label', shard: (key, shards) => key.length % shards, tablesPerSource: 2 },
  events: { key: 'at', interval: { unit: 'month', from: '2025-11-01', to: '2026-04-01' } },
  devices: { key: 'device', tablesPerSource: 2 },
  regions: 'broadcast',
}

const KEYS = [
  0,
  1,
  2,
  3,
  4,
  5,
  6,
  8,
  -1,
  -5,
  -6,
  2 ** 31,
  2n ** 53n,
  2n ** 53n + 1n,
  2n ** 63n - 1n,
  -(2n ** 63n) + 1n,
]
/** No two are equal under a collation that ignores case, accents or trailing spaces, so each group has one spelling. */
const TEXTS = ['', 'a', 'B', 'a b', 'a\t', 'éc', 'Zz', "o'x", '10', '9', '张三', '李', '\uff5e', '😀']
const TIMES = [
  '2025-11-01T00:00:00.000',
  '2025-12-31T23:59:59.999',
  '2026-01-01T00:00:00.000',
  '2026-01-15T12:00:00.500',
  '2026-03-01T00:00:00.000',
  '2026-03-31T23:59:59.999',
]

/** Mulberry32. */
export function randomOf(seed) {
  let state = seed
  const next = () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
  const below = (count) => Math.floor(next() * count)
  const pick = (list) => list[below(list.length)]
  const some = (list, max) => [...new Set(Array.from({ length: 1 + below(max) }, () => pick(list)))]
  return { below, pick, some, chance: (share) => next() < share }
}

const VALUES = {
  id: (random) => random.below(400),
  user_id: (random) => random.pick(KEYS),
  label: (random) => random.pick(TEXTS),
  at: (random) => new Date(`${random.pick(TIMES)}Z`),
  seen: (random) => new Date(`${random.pick(TIMES)}Z`),
  device: (random) => `${random.pick(['0', '9', 'a', 'A', 'f', 'F'])}0000000-0000-4000-8000-000000000000`,
  note: (random) => random.pick(TEXTS),
  qty: (random) => random.below(9) - 3,
  price: (random) =>
    random.pick(['0.00', '0.10', '-0.25', '9.99', '10.00', '100.01', '-7000.50', '99999999.99']),
  rate: (random) => random.pick(['0.00001', '0.33333', '-1.50000', '2.00000']),
  paid: (random) => random.chance(0.5),
  region: (random) => random.below(5),
}
const COLUMNS = Object.keys(VALUES)
const NUMBERS = ['qty', 'price', 'rate', 'region']
const SHARDED = ['orders', 'orders', 'orders', 'items', 'ledger', 'tags', 'events', 'devices']
const keyOf = (table) => TABLES[table].key ?? 'id'

export async function createTables(db, engine) {
  // `note` has MySQL's default collation, which ignores case; SQLite gets a similar one.
  const label =
    engine === 'mariadb' || engine === 'mysql' ? sql`varchar(20) collate utf8mb4_bin` : 'varchar(20)'
  const note = engine === 'sqlite' ? sql`varchar(20) collate nocase` : 'varchar(20)'
  const types = {
    id: 'integer',
    user_id: 'bigint',
    label,
    at: 'timestamptz',
    seen: 'timestamp(3)',
    device: 'uuid',
    note,
    qty: 'integer',
    price: 'decimal(12, 2)',
    rate: 'decimal(12, 5)',
    paid: 'boolean',
    region: 'integer',
  }
  for (const table of Object.keys(TABLES)) {
    const create = COLUMNS.reduce(
      (builder, name) => builder.addColumn(name, types[name]),
      db.schema.createTable(table),
    )
    await create.addPrimaryKeyConstraint(`${table}_key`, [...new Set([keyOf(table), 'id'])]).execute()
  }
}

export function randomRow(random, table, id = VALUES.id(random)) {
  const valueFor = (name) => (name !== keyOf(table) && random.chance(0.2) ? null : VALUES[name](random))
  return { ...Object.fromEntries(COLUMNS.map((name) => [name, valueFor(name)])), id }
}

function condition(random, eb, table, alias, depth = 0) {
  const nested = () => condition(random, eb, table, alias, depth + 1)
  if (depth < 2 && random.chance(0.35))
    return random.pick([
      () => eb.and([nested(), nested()]),
      () => eb.or([nested(), nested()]),
      () => eb.not(eb.parens(nested())),
    ])()
  const name = random.chance(0.6) ? keyOf(table) : random.pick(COLUMNS)
  const column = `${alias}.${name}`
  const value = () => {
    const given = VALUES[name](random)
    const isSmallKey = name === 'user_id' && typeof given === 'number'
    return isSmallKey
      ? random.pick([given, BigInt(given), String(given), given < 0 ? given : `0${given}`])
      : given
  }
  return random.pick([
    () => eb(column, '=', value()),
    () => eb(column, '=', value()),
    () => eb(column, 'in', [value(), value(), value(), ...(random.chance(0.2) ? [null] : [])]),
    () => eb(column, random.pick(['<', '<=', '>', '>=', '!=']), value()),
    () => eb(eb.val(value()), random.pick(['=', '<', '>=']), eb.ref(column)),
    () => eb.between(column, value(), value()),
    () => eb(column, random.pick(['is', 'is not']), null),
    () => eb(column, 'not in', [value(), value()]),
    () => sql`${sql.ref(`${alias}.qty`)} = 1 or ${sql.ref(`${alias}.region`)} = 2`,
    () =>
      translated(random, eb, alias, () =>
        eb(column, random.pick(['is distinct from', 'is not distinct from']), value()),
      ),
  ])()
}

/** A condition with an operator that MySQL or SQLite lacks or reads differently. `other` is one more to choose from. */
function translated(random, eb, alias, other) {
  const [label, note, qty] = ['label', 'note', 'qty'].map((name) => `${alias}.${name}`)
  const pattern = random.pick(['A%', '_', '%É%', 'z_', '%\\_%', '张%'])
  return random.pick([
    other,
    () => eb(random.pick([label, note]), random.pick(['ilike', 'not ilike', 'like']), pattern),
    () => eb(eb(label, '||', random.pick(['', ' b'])), '=', VALUES.label(random)),
    () => eb(eb(qty, '#', random.below(4)), '<', 2),
  ])()
}

function withFilters(random, query, table, alias) {
  let filtered = query
  for (let count = random.pick([0, 0, 1, 1, 1, 2]); count > 0; count--)
    filtered = filtered.where((eb) => condition(random, eb, table, alias))
  if (!random.chance(0.15)) return filtered
  const other = random.pick(['items', 'items', 'orders', 'regions', 'ledger'])
  return filtered.where((eb) => {
    const inner = eb
      .selectFrom(`${other} as s`)
      .select('s.user_id')
      .where((own) => condition(random, own, other, 's'))
    const correlated = inner.whereRef('s.user_id', '=', `${alias}.user_id`)
    return random.pick([
      eb.exists(correlated),
      eb.not(eb.exists(correlated)),
      eb(`${alias}.user_id`, 'in', inner),
      eb(`${alias}.user_id`, 'not in', inner),
      eb.exists(inner),
    ])
  })
}

/** FROM and WHERE, with the aliases of the tables. */
function randomSource(random, db) {
  const table = random.pick([...SHARDED, ...SHARDED, 'regions'])
  const alias = random.chance(0.5) ? table : 't'
  let query = db.selectFrom(alias === table ? table : `${table} as t`)
  const aliases = [alias]
  for (const joined of ['j', 'k']) {
    if (!random.chance(0.25)) break
    const other = random.pick(['items', 'items', 'orders', 'regions', 'regions', 'ledger'])
    const column = other === 'regions' || random.chance(0.1) ? 'region' : 'user_id'
    const left = random.pick(aliases)
    query = query[random.pick(['innerJoin', 'innerJoin', 'leftJoin', 'leftJoin', 'rightJoin'])](
      `${other} as ${joined}`,
      (join) => {
        const on = join.onRef(`${joined}.${column}`, '=', `${left}.${column}`)
        return random.chance(0.4)
          ? on.on((eb) =>
              random.chance(0.7) ? condition(random, eb, other, joined) : condition(random, eb, table, alias),
            )
          : on
      },
    )
    aliases.push(joined)
    if (random.chance(0.2)) query = query.where((eb) => condition(random, eb, other, joined))
  }
  const columns = aliases.flatMap((each) => COLUMNS.map((name) => `${each}.${name}`))
  return { query: withFilters(random, query, table, alias), aliases, columns }
}

/** Sorts by some of `candidates`, then by `unique`, so that only one order is right. */
function ordered(random, query, candidates, unique) {
  if (unique.length === 0 || random.chance(0.3)) return { query, isOrdered: false }
  const direction = (order) => {
    const directed = random.chance(0.5) ? order.asc() : order.desc()
    return random.pick([directed, directed, directed.nullsFirst(), directed.nullsLast()])
  }
  let sorted = [...random.some(candidates, 2), ...unique].reduce(
    (each, column) => each.orderBy(column, direction),
    query,
  )
  if (random.chance(0.6)) sorted = sorted.limit(random.below(12))
  if (random.chance(0.3)) sorted = sorted.offset(random.below(8))
  return { query: sorted, isOrdered: true }
}

function rowSelect(random, db) {
  const { query, aliases, columns } = randomSource(random, db)
  const picked = random.some(columns, 4).map((column, at) => `${column} as c${at}`)
  const computed = (eb) =>
    eb(eb.fn.coalesce(`${aliases[0]}.qty`, eb.lit(0)), '*', random.below(3)).as('product')
  const extra = (eb) =>
    random.pick([
      () => [],
      () => [eb.parens(condition(random, eb, 'orders', aliases[0], 1)).as('flag')],
      () => [eb(`${aliases[0]}.label`, '||', '!').as('joined')],
    ])()
  const selected = (random.chance(0.2) ? query.selectAll(aliases[0]) : query)
    .select(picked)
    .select(computed)
    .select(extra)
  const lowered = (eb) => eb.fn('lower', [`${aliases[0]}.label`])
  return ordered(
    random,
    selected,
    [...columns, 'c0', 'product', lowered],
    aliases.flatMap((each) => [
      `${each}.id`,
      `${each}.user_id`,
      `${each}.label`,
      `${each}.at`,
      `${each}.device`,
    ]),
  )
}

function groupSelect(random, db, engine) {
  const { query, aliases, columns } = randomSource(random, db)
  const keys = random.chance(0.35) ? [] : random.some(columns, 2)
  const number = () => `${random.pick(aliases)}.${random.pick(NUMBERS)}`
  const comparable = () => random.pick(columns.filter((column) => !/(?:paid|device)$/.test(column)))
  // SQLite adds decimals as doubles, so the last digit depends on the order of the rows.
  const exact = () =>
    engine === 'sqlite' ? `${aliases[0]}.qty` : random.pick([number(), number(), `${aliases[0]}.user_id`])
  const aggregate = () => {
    const [any, summed, name] = [comparable(), exact(), random.pick(['min', 'max'])]
    return random.pick([
      (eb) => eb.fn.countAll(),
      () => sql`count(*)`,
      (eb) => eb.fn.count(any),
      (eb) => eb.fn.count(any).distinct(),
      (eb) => eb.fn.sum(summed),
      (eb) => eb.fn.sum(summed),
      (eb) => eb.fn.avg(summed),
      (eb) => eb.fn.avg(summed),
      (eb) => eb.fn[name](any),
      (eb) => eb.fn[name](any),
      (eb) => eb.fn.coalesce(eb.fn.sum(summed), eb.lit(0)),
      ...(random.chance(0.2)
        ? [
            (eb) => eb.fn.sum(summed).distinct(),
            () => sql`sum(${sql.ref(summed)})`,
            (eb) => eb(eb.fn.countAll(), '+', 1),
          ]
        : []),
    ])
  }
  const aggregates = Array.from({ length: 1 + random.below(3) }, aggregate)
  let grouped = query
    .select(keys.map((key, at) => `${key} as g${at}`))
    .select((eb) => aggregates.map((each, at) => each(eb).as(`a${at}`)))
  for (const [at, key] of keys.entries()) grouped = grouped.groupBy(random.chance(0.3) ? `g${at}` : key)
  if (random.chance(0.3)) {
    const test = (eb) =>
      eb(
        eb.fn[random.pick(['count', 'sum', 'min', 'avg'])](`${aliases[0]}.qty`),
        random.pick(['>', '<=', '=', '!=']),
        random.below(4),
      )
    grouped = grouped.having((eb) =>
      random.pick([test(eb), eb.or([test(eb), test(eb)]), eb.not(eb.parens(test(eb)))]),
    )
  }
  return ordered(random, grouped, ['a0', aggregate(), ...keys], keys)
}

function distinctSelect(random, db) {
  const { query, columns } = randomSource(random, db)
  const names = random.some(columns, 2).map((column, at) => [column, `c${at}`])
  const aliases = names.map(([, alias]) => alias)
  return ordered(random, query.select(names.map((pair) => pair.join(' as '))).distinct(), aliases, aliases)
}

function otherSelect(random, db) {
  const side = () => {
    const { query, aliases } = randomSource(random, db)
    return query.select(`${aliases[0]}.qty`)
  }
  const count = (eb) =>
    eb
      .selectFrom('items as s')
      .select(eb.fn.countAll().as('n'))
      .whereRef('s.user_id', '=', 'orders.user_id')
      .as('n')
  const query = random.pick([
    () => side().union(side()),
    () => db.selectFrom(side().as('derived')).select((eb) => eb.fn.countAll().as('n')),
    () => db.with('cte', side).selectFrom('cte').selectAll(),
    () => withFilters(random, db.selectFrom('orders').select(['id', count]), 'orders', 'orders'),
    () =>
      withFilters(
        random,
        db.selectFrom('orders').select((eb) => eb.fn.countAll().over().as('n')),
        'orders',
        'orders',
      ),
  ])()
  return { query, isOrdered: false }
}

function write(random, db) {
  const table = random.pick([...SHARDED, 'regions'])
  const rows = () =>
    Array.from({ length: 1 + random.below(6) }, (_, at) =>
      randomRow(random, table, 6 * random.below(40) + at),
    )
  const filtered = (query) => query.where((eb) => condition(random, eb, table, table))
  const conflict = (builder) => builder.columns([...new Set([keyOf(table), 'id'])])
  const name = random.pick(
    COLUMNS.filter((column) => column !== 'id' && (column !== keyOf(table) || random.chance(0.3))),
  )
  const query = random.pick([
    () => db.insertInto(table).values(rows()),
    () =>
      db
        .insertInto(table)
        .values(rows())
        .onConflict((builder) => conflict(builder).doNothing()),
    () =>
      db
        .insertInto(table)
        .values(rows())
        .onConflict((builder) => conflict(builder).doUpdateSet((eb) => ({ qty: eb.ref('excluded.qty') }))),
    () => filtered(db.updateTable(table).set(name, VALUES[name](random))).where('id', '>', random.below(240)),
    () => filtered(db.deleteFrom(table)).where('region', '=', random.below(5)),
  ])()
  return {
    query: random.chance(0.4)
      ? query.returning((eb) => ['id', 'user_id', 'price', 'paid', eb('qty', '>', 0).as('flag')])
      : query,
    isOrdered: false,
    written: table,
  }
}

/** The same seed gives the same statement for any `db`. */
export function randomStatement(seed, db, engine) {
  const random = randomOf(seed)
  const kinds = [
    ...Array(7).fill(rowSelect),
    ...Array(7).fill(groupSelect),
    distinctSelect,
    distinctSelect,
    otherSelect,
    write,
    write,
  ]
  const statement = random.pick(kinds)(random, db, engine)
  return { ...statement, isStreamed: !statement.written && random.chance(0.15) }
}
