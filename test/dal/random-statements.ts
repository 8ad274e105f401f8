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
/** Not in alphabetical order. */
const STATES = ['new', 'paid', 'Shipped', 'cancelled']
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
  state: (random) => random.pick(STATES),
}
const COLUMNS = Object.keys(VALUES)
const NUMBERS = ['qty', 'price', 'rate', 'region']
const SHARDED = ['orders', 'orders', 'orders', 'items', 'ledger', 'tags', 'events', 'devices']
const keyOf = (table) => TABLES[table].key ?? 'id'

export async function createTables(db, engine) {
  const isMysql = engine === 'mariadb' || engine === 'mysql'
  const label = isMysql ? sql`varchar(20) collate utf8mb4_bin` : 'varchar(20)'
  // `note` has MySQL's default collation, which ignores case; SQLite gets a similar one.
  const note =
    { sqlite: sql`varchar(20) collate nocase`, postgres: sql`varchar(20) collate "zh-x-icu"` }[engine] ??
    'varchar(20)'
  if (engine === 'postgres') await db.schema.createType('state').asEnum(STATES).execute()
  const state = isMysql
    ? sql`enum(${sql.join(STATES.map(sql.lit))})`
    : engine === 'postgres'
      ? sql`state`
      : 'text'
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
    state,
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

/** A table to combine with this one. Some choices cannot work across shards. */
function partnerOf(random, table, alias) {
  const canJoin = (table === 'orders' || table === 'items') && alias !== 'derived'
  return canJoin || random.chance(0.4)
    ? random.pick(['items', 'items', 'orders', 'regions', 'regions', 'ledger'])
    : 'regions'
}

function withFilters(random, query, table, alias) {
  let filtered = query
  for (let count = random.pick([0, 0, 1, 1, 1, 2]); count > 0; count--)
    filtered = filtered.where((eb) => condition(random, eb, table, alias))
  if (!random.chance(0.15)) return filtered
  const other = partnerOf(random, table, alias)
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

/** A window function whose order leaves no ties. Most are partitioned by the key. */
function randomWindow(random, table, alias) {
  const [key, other] = [`${alias}.${keyOf(table)}`, `${alias}.${random.pick(COLUMNS)}`]
  const partition = random.pick([[key], [key], [key], [other, key], [other]])
  const order = [`${alias}.${random.pick(COLUMNS)}`, `${alias}.id`, key]
  const over = (window) => order.reduce((each, column) => each.orderBy(column), window.partitionBy(partition))
  return random.pick([
    (eb) => eb.fn.agg('row_number').over(over),
    (eb) => eb.fn.agg('lag', [`${alias}.qty`]).over(over),
    (eb) => eb.fn.sum(`${alias}.qty`).over(over),
    (eb) => eb.fn.countAll().over((window) => window.partitionBy(partition)),
  ])
}

/** A SELECT with all columns of a table, of which `qty` may be computed. The key and `id` stay unique. */
function derivedSelect(random, db, table, depth = 0) {
  const isNested = depth === 0 && random.chance(0.15)
  const from = db.selectFrom(isNested ? derivedSelect(random, db, table, 1).as('d') : `${table} as d`)
  const query = withFilters(random, from, table, 'd')
  const others = COLUMNS.filter((name) => name !== 'qty').map((name) => `d.${name}`)
  const withQty = (expression) => query.select(others).select((eb) => expression(eb).as('qty'))
  const unique = [`d.${keyOf(table)}`, 'd.id']
  return random.pick([
    () => query.selectAll(),
    () => query.selectAll('d'),
    () => withQty((eb) => eb.ref('d.qty')).distinct(),
    () => withQty(randomWindow(random, table, 'd')),
    () => withQty(randomWindow(random, table, 'd')),
    () => withQty((eb) => eb.fn.max('d.qty')).groupBy(others),
    () => withQty((eb) => eb.ref('r.qty')).leftJoin('regions as r', 'r.id', 'd.region'),
    () => {
      const sorted = unique.reduce((each, column) => each.orderBy(column), query.selectAll())
      return random.chance(0.5) ? sorted.limit(5) : sorted
    },
  ])()
}

/** FROM and WHERE, with the aliases of the tables. */
function randomSource(random, db) {
  const table = random.pick([...SHARDED, ...SHARDED, 'regions'])
  const form = random.chance(0.12) ? random.pick(['derived table', 'with']) : undefined
  const alias = form ? 'derived' : random.pick([table, 't'])
  let query =
    form === 'with'
      ? db.with('cte', () => derivedSelect(random, db, table)).selectFrom('cte as derived')
      : db.selectFrom(
          form ? derivedSelect(random, db, table).as(alias) : alias === table ? table : `${table} as t`,
        )
  const aliases = [alias]
  for (const joined of ['j', 'k']) {
    if (!random.chance(0.25)) break
    const other = partnerOf(random, table, alias)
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
  return { query: withFilters(random, query, table, alias), table, aliases, columns, form }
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
  const { query, table, aliases, columns, form } = randomSource(random, db)
  const picked = random.some(columns, 4).map((column, at) => `${column} as c${at}`)
  const computed = (eb) =>
    eb(eb.fn.coalesce(`${aliases[0]}.qty`, eb.lit(0)), '*', random.below(3)).as('product')
  const extra = (eb) =>
    random.pick([
      () => [],
      () => [eb.parens(condition(random, eb, 'orders', aliases[0], 1)).as('flag')],
      () => [eb(`${aliases[0]}.label`, '||', '!').as('joined')],
    ])()
  const hasWindow = aliases.length === 1 && random.chance(0.15)
  const windows = (eb) => (hasWindow ? [randomWindow(random, table, aliases[0])(eb).as('w')] : [])
  const selected = (random.chance(0.2) ? query.selectAll(aliases[0]) : query)
    .select(picked)
    .select(computed)
    .select(extra)
    .select(windows)
  const lowered = (eb) => eb.fn('lower', [`${aliases[0]}.label`])
  const statement = ordered(
    random,
    selected,
    [...columns, 'c0', 'product', lowered, ...(hasWindow ? ['w', 'w', 'w'] : [])],
    aliases.flatMap((each) => [
      `${each}.id`,
      `${each}.user_id`,
      `${each}.label`,
      `${each}.at`,
      `${each}.device`,
    ]),
  )
  return { ...statement, form: hasWindow ? 'window' : form }
}

/** An expression around the aggregates that `number` makes. `keys` are grouped columns. */
function aroundAggregates(random, engine, alias, number, keys, depth = 0) {
  const operand = () => {
    if (depth > 0 || random.chance(0.75)) return number()
    const inner = aroundAggregates(random, engine, alias, number, keys, 1)
    return random.chance(0.7) ? (eb) => eb.parens(inner(eb)) : inner
  }
  const [a, b, small] = [operand(), operand(), 1 + random.below(3)]
  const operator = random.pick(['+', '-', '*'])
  const key = random.pick(keys.filter((each) => NUMBERS.includes(each.split('.')[1])))
  const anyKey = random.pick(keys)
  const integer = engine === 'postgres' || engine === 'sqlite' ? 'integer' : sql`signed`
  const [qty, at] = [sql.ref(`${alias}.qty`), `${alias}.at`]
  const when = VALUES.at(random)
  const flag = (test) => (eb) => {
    const choice = eb.case().when(test(eb)).then(a(eb)).else(eb.lit(0)).end()
    // Whether MySQL prints a bare CASE as 0 or 0.00 depends on its query plan.
    return engine === 'mysql' ? eb.parens(eb(choice, '*', eb.lit(1))) : choice
  }
  return random.pick([
    (eb) => eb(a(eb), operator, b(eb)),
    (eb) => eb(a(eb), operator, small),
    (eb) => eb(a(eb), '/', eb.lit(small)),
    (eb) => eb(a(eb), '/', eb.fn('nullif', [eb.fn.count(`${alias}.qty`), eb.lit(0)])),
    (eb) => eb.fn('round', [eb.fn.avg(qty), sql.lit(small)]),
    (eb) => eb.fn('round', [a(eb)]),
    (eb) => eb.fn('abs', [a(eb)]),
    (eb) => eb.fn.coalesce(a(eb), b(eb), sql.lit(0.5)),
    (eb) => eb.cast(eb.fn.countAll(), integer),
    (eb) => eb.cast(eb.fn.avg(qty), 'decimal(12, 1)'),
    (eb) => sql`${a(eb)} * 100.0 / nullif(count(*), 0)`,
    () => sql`round(avg(${qty} * 2), 1) + COUNT(distinct ${qty})`,
    () => (engine === 'postgres' ? sql`count(*)::int` : sql`coalesce(sum(${qty}), 0)`),
    flag((eb) => eb(b(eb), '>', eb.lit(small))),
    flag((eb) => eb(eb.fn.max(at), '>=', when)),
    flag((eb) => eb(eb.fn.min(`${alias}.label`), '<', 'b')),
    ...(anyKey ? [flag((eb) => eb(anyKey, 'is', null))] : []),
    ...(key ? [(eb) => eb(eb(key, '+', eb.lit(1)), '*', a(eb))] : []),
  ])
}

function groupSelect(random, db, engine) {
  const { query, aliases, columns, form: sourceForm } = randomSource(random, db)
  const keys = random.chance(0.35) ? [] : random.some(columns, 2)
  let form = sourceForm
  const number = () => `${random.pick(aliases)}.${random.pick(NUMBERS)}`
  const comparable = () => random.pick(columns.filter((column) => !/(?:paid|device)$/.test(column)))
  // SQLite adds decimals as doubles, so the last digit depends on the order of the rows.
  const exact = () =>
    engine === 'sqlite' ? `${aliases[0]}.qty` : random.pick([number(), number(), `${aliases[0]}.user_id`])
  const numeric = () => {
    const column = engine === 'sqlite' ? exact() : number()
    const [name, any] = [random.pick(['sum', 'sum', 'avg', 'min', 'max', 'count']), comparable()]
    const factor = sql.raw(random.pick(['2', '0.5', '1.0']))
    return random.pick([
      (eb) => eb.fn[name](column),
      (eb) => eb.fn[name](column),
      (eb) => eb.fn(name, [column]),
      () => sql([`${name}(`, ' * (', '))'], sql.ref(column), factor),
      (eb) => eb.fn.countAll(),
      (eb) => eb.fn.count(any).distinct(),
    ])
  }
  const computed = () => {
    form ??= 'expression around aggregates'
    return aroundAggregates(random, engine, aliases[0], numeric, keys)
  }
  const aggregate = () => {
    if (random.chance(0.25)) return random.pick([computed, computed, numeric])()
    const [any, summed, name] = [comparable(), exact(), random.pick(['min', 'max'])]
    return random.pick([
      (eb) => eb.fn.countAll(),
      () => sql`count(*)`,
      (eb) => eb.fn.count(any),
      (eb) => eb.fn.count(any).distinct(),
      (eb) => eb.fn.sum(summed),
      () => sql`sum(${sql.ref(summed)})`,
      // Whether MariaDB rounds each quotient or only their sum depends on its query plan.
      () => sql`sum(${sql.ref(`${aliases[0]}.qty`)} / ${sql.lit(engine === 'mariadb' ? 4 : 7)})`,
      (eb) => eb.fn.avg(summed),
      (eb) => eb.fn.avg(summed),
      (eb) => eb.fn[name](any),
      (eb) => eb.fn[name](any),
      (eb) => eb.fn.coalesce(eb.fn.sum(summed), eb.lit(0)),
      ...(random.chance(0.2) ? [(eb) => eb.fn.sum(summed).distinct()] : []),
    ])
  }
  const aggregates = Array.from({ length: 1 + random.below(3) }, aggregate)
  let grouped = query
    .select(keys.map((key, at) => `${key} as g${at}`))
    .select((eb) => aggregates.map((each, at) => each(eb).as(`a${at}`)))
  for (const [at, key] of keys.entries()) grouped = grouped.groupBy(random.chance(0.3) ? `g${at}` : key)
  const candidates = ['a0', aggregate(), ...keys]
  // MySQL refuses a grouped column in HAVING unless it is selected, so these do not join the keys that expressions use.
  const unselectedKeys = []
  if (!sourceForm && random.chance(0.15)) {
    form = 'column of a grouped primary key'
    const other = random.pick(['regions', 'regions', 'items'])
    const [left, right] = other === 'items' ? ['user_id', 'user_id'] : ['region', 'id']
    const [primaryKey, dependent] = [[...new Set([`p.${right}`, 'p.id'])], `p.${random.pick(COLUMNS)}`]
    grouped = grouped[random.pick(['innerJoin', 'leftJoin'])](
      `${other} as p`,
      `p.${right}`,
      `${aliases[0]}.${left}`,
    )
      .select(`${dependent} as dependent`)
      .groupBy(primaryKey)
    unselectedKeys.push(...primaryKey)
    candidates.push('dependent', dependent)
  }
  if (random.chance(0.35)) {
    const compared = () => random.pick(['>', '<=', '=', '!='])
    const simple = (eb) =>
      eb(eb.fn[random.pick(['count', 'sum', 'min', 'avg'])](`${aliases[0]}.qty`), compared(), random.below(4))
    const test = (eb) =>
      random.pick([
        simple,
        simple,
        simple,
        () => eb(computed()(eb), compared(), eb.lit(random.below(4))),
        () => eb(numeric()(eb), compared(), numeric()(eb)),
        () =>
          eb(
            eb.fn.sum(engine === 'sqlite' ? exact() : `${aliases[0]}.price`),
            compared(),
            VALUES.price(random),
          ),
        () => eb(eb.fn.max(`${aliases[0]}.seen`), compared(), VALUES.seen(random)),
        () => eb.between(eb.fn.countAll(), 1, 1 + random.below(3)),
        () => eb(eb.fn.countAll(), 'in', [1, 2 + random.below(3)]),
        () => sql`count(*) = 1 or min(${sql.ref(`${aliases[0]}.qty`)}) < 0`,
      ])(eb)
    grouped = grouped.having((eb) =>
      random.pick([
        () => test(eb),
        () => eb.or([test(eb), test(eb)]),
        () => eb.and([test(eb), test(eb)]),
        () => eb.not(eb.parens(test(eb))),
      ])(),
    )
  }
  return { ...ordered(random, grouped, candidates, [...keys, ...unselectedKeys]), form }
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
    () => db.with('once', side).selectFrom('once').selectAll(),
    () => db.with('twice', side).selectFrom(['twice', 'twice as again']).select('twice.qty'),
    () => db.selectFrom(side().distinct().as('derived')).selectAll(),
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

/** A write that names the key, but leaves each row in its shard unless it is refused. */
function keyWrite(random, db) {
  const table = random.pick(SHARDED)
  const key = keyOf(table)
  const row = randomRow(random, table, 7 * random.below(12))
  const other = random.chance(0.8) ? row[key] : VALUES[key](random)
  const changes = { [key]: row[key], qty: row.qty }
  const update = () =>
    db
      .updateTable(table)
      .set(changes)
      .where(key, '=', other)
      .where((eb) => condition(random, eb, table, table))
  const upsert = () =>
    db
      .insertInto(table)
      .values([row, { ...row, [key]: other, id: row.id + 7 }])
      .onConflict((builder) => builder.columns([key, 'id']).doUpdateSet(changes))
  return { query: random.pick([update, update, upsert])(), written: table, form: 'update that keeps the key' }
}

function insertSelect(random, db) {
  const from = random.pick(SHARDED)
  const table = random.pick([from, from, 'items', 'orders'])
  const key = keyOf(table)
  const rows = withFilters(random, db.selectFrom(`${from} as c`), from, 'c')
  const id = (base) => (eb) => eb(base(eb), '+', eb.lit(400 + random.below(100_000))).as('id')
  const copy = rows.select([`c.${key}`, id((eb) => eb.ref('c.id')), 'c.qty'])
  const select = random.pick([
    () => copy,
    () => copy,
    () => copy.where(`c.${keyOf(from)}`, '=', VALUES[keyOf(from)](random)),
    () =>
      copy
        .orderBy('c.id')
        .orderBy(`c.${keyOf(from)}`)
        .limit(2),
    () =>
      rows
        .select([`c.${key}`, id((eb) => eb.fn.max('c.id')), (eb) => eb.fn.countAll().as('n')])
        .groupBy(`c.${key}`),
  ])()
  return {
    query: db.insertInto(table).columns([key, 'id', 'qty']).expression(select),
    written: table,
    form: 'insert … select',
  }
}

/** The forms that every run must see answered across shards. */
export const FORMS = [
  'derived table',
  'with',
  'window',
  'expression around aggregates',
  'column of a grouped primary key',
  'update that keeps the key',
  'insert … select',
]

/** Clauses that every long run must see merged, as patterns of the compiled SQL. */
export const CLAUSES = {
  'sort by an enum': /order by .*\bstate\b/,
  "sort by text in the database's collation": /order by .*\blabel\b/,
  'aggregate in raw SQL': / \* \((?:2|0\.5|1\.0)\)\)|COUNT\(distinct/,
  'having on a decimal': /having .*\b(?:avg\(|price\b)/,
}

/** The same seed gives the same statement for any `db`. */
export function randomStatement(seed, db, engine) {
  const random = randomOf(seed)
  const kinds = [
    ...Array(9).fill(rowSelect),
    ...Array(11).fill(groupSelect),
    distinctSelect,
    distinctSelect,
    otherSelect,
    write,
    write,
    keyWrite,
    insertSelect,
  ]
  const statement = random.pick(kinds)(random, db, engine)
  return { ...statement, isStreamed: !statement.written && random.chance(0.15) }
}
