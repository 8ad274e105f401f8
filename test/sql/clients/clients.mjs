// Clients of each ORM on the table `item (item_id)`, with naming plugins, extensions and type parsers as applications
// configure them. Plain JavaScript, because child processes load it too.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

export const load = createRequire(new URL('../../interop/package.json', import.meta.url))
const MODULES = join(import.meta.dirname, '../../interop/node_modules')

/**
 * Opens a client. The result has the `client` for fenbu, `transaction(work)`, `nested(tx, work)`, `insert(tx, id)` through
 * the ORM's model, `raw(tx, sql)` and `close()`. Prisma also has `insertIfAbsent(tx, id)`, one operation of several statements.
 */
export function openClient(name, url) {
  const dialect = /^\w+/.exec(url)[0].replace('mariadb', 'mysql').replace('postgresql', 'postgres')
  return CLIENTS[name](dialect, dialect === 'sqlite' ? url.slice('sqlite:'.length) : url)
}

/** The client of Prisma with the binary protocol, on the server that accepts it. fenbu refuses it on MySQL. */
export const BINARY_ON_MARIADB = process.env.FENBU_ENGINES === 'conda' ? [] : ['prismaBinary']

const CLIENTS = {
  prisma,
  prismaBinary,
  prismaShortTimeout,
  prismaShortWait,
  drizzle,
  drizzlePostgresJs,
  drizzlePostgresJs4,
  typeorm,
  kysely,
  knex,
  sequelize,
  driver,
}

/** Parses numbers and booleans differently from the driver's defaults. */
function pgTypes() {
  const { types } = load('pg')
  return { getTypeParser: (oid, format) => (oid === 20 ? BigInt : types.getTypeParser(oid, format)) }
}

function pgPool(connectionString) {
  const pool = new (load('pg').Pool)({ connectionString, types: pgTypes() })
  pool.on('error', () => {})
  return pool.on('connect', (client) => client.on('error', () => {}))
}

function mysqlPool(uri) {
  return load('mysql2').createPool({ uri, supportBigNumbers: true, bigNumberStrings: true })
}

const ITEM_MODEL = 'model Item {\n itemId Int @id @map("item_id")\n @@map("item")\n}'

/** Generates the Prisma client of a provider once. The variable names a file, so that no schema engine is downloaded. */
export function generatePrisma(dialect, name = 'item', model = ITEM_MODEL) {
  const target = join(MODULES, '.prisma', `${name}-${dialect}`)
  if (existsSync(target)) return join(target, 'client')
  mkdirSync(join(MODULES, '.prisma'), { recursive: true })
  const folder = mkdtempSync(`${target}-`)
  writeFileSync(
    join(folder, 'schema.prisma'),
    `generator client {\n provider = "prisma-client-js"\n output = "./client"\n}
datasource db {\n provider = "${dialect.replace('postgres', 'postgresql')}"\n}
${model}\n`,
  )
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: process.execPath }
  execFileSync(process.execPath, [join(MODULES, 'prisma/build/index.js'), 'generate'], { cwd: folder, env })
  try {
    renameSync(folder, target)
  } catch {
    // Another test file was faster.
    rmSync(folder, { recursive: true })
  }
  return join(target, 'client')
}

function prisma(dialect, url, useTextProtocol = true, timeout = 60_000, maxWait = 60_000) {
  const adapter = {
    postgres: () => new (load('@prisma/adapter-pg').PrismaPg)({ connectionString: url }),
    mysql() {
      const { hostname: host, port, username: user, password, pathname } = new URL(url)
      const config = { host, port: Number(port), user, password, database: pathname.slice(1) }
      const { PrismaMariaDb } = load('@prisma/adapter-mariadb')
      // On a busy machine, 60 concurrent calls outlast the driver's default wait of 10 s for a connection.
      const pool = { connectionLimit: 8, minimumIdle: 1, acquireTimeout: 60_000 }
      return new PrismaMariaDb({ ...config, ...pool }, { useTextProtocol })
    },
    sqlite: () => new (load('@prisma/adapter-libsql').PrismaLibSql)({ url: `file:${url}` }),
  }[dialect]()
  const { PrismaClient } = load(generatePrisma(dialect))
  const transactionOptions = { maxWait, timeout }
  const client = new PrismaClient({ adapter, transactionOptions }).$extends({
    model: {
      item: {
        add(itemId) {
          return this.create({ data: { itemId } })
        },
      },
    },
    query: { $allOperations: async ({ args, query }) => query(args) },
  })
  return {
    client,
    transaction: (work) => client.$transaction(work),
    nested: (tx, work) => tx.$transaction(work),
    insert: async (tx, id) => tx.item.add(id),
    insertIfAbsent: async (tx, itemId) =>
      tx.item.upsert({ where: { itemId }, create: { itemId }, update: {} }),
    raw: async (tx, sql) => tx.$executeRawUnsafe(sql),
    close: () => client.$disconnect(),
  }
}

function prismaShortTimeout(dialect, url) {
  return prisma(dialect, url, true, 1_000)
}

function prismaShortWait(dialect, url) {
  return prisma(dialect, url, true, 60_000, 1)
}

function prismaBinary(dialect, url) {
  return prisma(dialect, url, false)
}

function drizzle(dialect, url, postgresDriver = 'node-postgres', postgresPackage = 'postgres') {
  // From version 4 on, the function is the default export.
  const postgresJs = load(postgresPackage).default ?? load(postgresPackage)
  const [driver, core, client] = {
    postgres: () => [
      postgresDriver,
      'pg',
      postgresDriver === 'postgres-js' ? postgresJs(url, { transform: postgresJs.camel }) : pgPool(url),
    ],
    mysql: () => ['mysql2', 'mysql', mysqlPool(url)],
    sqlite: () => ['libsql', 'sqlite', load('@libsql/client').createClient({ url: `file:${url}` })],
  }[dialect]()
  const builders = load(`drizzle-orm/${core}-core`)
  const item = builders[`${core}Table`]('item', { itemId: (builders.integer ?? builders.int)() })
  const options = { schema: { item }, casing: 'snake_case', mode: 'default' }
  const db = load(`drizzle-orm/${driver}`).drizzle(client, options)
  return {
    client: db,
    transaction: (work) => db.transaction(work),
    nested: (tx, work) => tx.transaction(work),
    insert: async (tx, itemId) => tx.insert(item).values({ itemId }),
    raw: async (tx, sql) => tx.execute(sql),
    close() {
      if (dialect === 'sqlite') return client.close()
      // Without a timeout, postgres-js waits for ever for a statement whose connection has closed.
      return postgresDriver === 'postgres-js'
        ? client.end({ timeout: 1 })
        : (client.promise?.() ?? client).end()
    },
  }
}

function drizzlePostgresJs4(dialect, url) {
  return drizzle(dialect, url, 'postgres-js', 'postgres-4')
}

function drizzlePostgresJs(dialect, url) {
  return drizzle(dialect, url, 'postgres-js')
}

async function typeorm(dialect, url) {
  const { DataSource, DefaultNamingStrategy, EntitySchema } = load('typeorm')
  const Item = new EntitySchema({ name: 'item', columns: { itemId: { type: 'int', primary: true } } })
  const namingStrategy = Object.assign(new DefaultNamingStrategy(), { columnName: snakeCase })
  const options =
    dialect === 'sqlite'
      ? { type: 'better-sqlite3', database: url, driver: load('libsql') }
      : { type: dialect, url, ...(dialect === 'mysql' && { driver: load('mysql2') }) }
  const source = await new DataSource({ ...options, entities: [Item], namingStrategy }).initialize()
  return {
    client: source,
    transaction: (work) => source.transaction(work),
    nested: (manager, work) => manager.transaction(work),
    insert: (manager, itemId) => (manager.manager ?? manager).insert(Item, { itemId }),
    raw: (manager, sql) => manager.query(sql),
    close: () => source.destroy(),
  }
}

function kysely(dialect, url) {
  const { Kysely, CamelCasePlugin, ParseJSONResultsPlugin, sql, ...dialects } = load('kysely')
  const db = new Kysely({
    plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()],
    dialect: {
      postgres: () => new dialects.PostgresDialect({ pool: pgPool(url) }),
      mysql: () => new dialects.MysqlDialect({ pool: mysqlPool(url) }),
      sqlite: () => new dialects.SqliteDialect({ database: withReader(new (load('libsql'))(url)) }),
    }[dialect](),
  })
  return {
    client: db,
    transaction: (work) => db.transaction().execute(work),
    nested: (tx, work) => tx.transaction().execute(work),
    insert: (tx, itemId) => tx.insertInto('item').values({ itemId }).execute(),
    raw: (tx, text) => sql.raw(text).execute(tx),
    close: () => db.destroy(),
  }
}

function knex(dialect, url) {
  const camelCase = (value) =>
    Array.isArray(value)
      ? value.map(camelCase)
      : Object(value) !== value
        ? value
        : Object.fromEntries(
            Object.entries(value).map(([name, each]) => [
              name.replace(/_(.)/g, (_, next) => next.toUpperCase()),
              each,
            ]),
          )
  /** `libsql` stands in for `better-sqlite3`, which needs a compiler. */
  class Libsql extends load('knex/lib/dialects/better-sqlite3') {
    _driver() {
      return function open(path) {
        return withReader(new (load('libsql'))(path))
      }
    }
  }
  const db = load('knex')({
    client: { postgres: 'pg', mysql: 'mysql2', sqlite: Libsql }[dialect],
    connection: dialect === 'sqlite' ? { filename: url } : url,
    useNullAsDefault: true,
    wrapIdentifier: (name, quote) => quote(snakeCase(name)),
    postProcessResponse: camelCase,
  })
  return {
    client: db,
    transaction: (work) => db.transaction(work),
    nested: (tx, work) => tx.transaction(work),
    insert: async (tx, itemId) => tx('item').insert({ itemId }),
    raw: async (tx, sql) => tx.raw(sql),
    close: () => db.destroy(),
  }
}

function sequelize(dialect, url) {
  const { Sequelize, DataTypes } = load('sequelize')
  const options = { logging: false, define: { underscored: true, timestamps: false, freezeTableName: true } }
  const db =
    dialect === 'sqlite'
      ? new Sequelize({
          ...options,
          dialect,
          storage: url,
          dialectModule: sqlite3OnLibsql(),
          retry: { max: 100, match: ['SQLITE_BUSY'] },
        })
      : new Sequelize(url, options)
  const Item = db.define('item', { itemId: { type: DataTypes.INTEGER, primaryKey: true } })
  return {
    client: db,
    transaction: (work) => db.transaction(work),
    insert: (transaction, itemId) => Item.create({ itemId }, { transaction }),
    raw: (transaction, sql) => db.query(sql, { transaction }),
    close: () => db.close(),
  }
}

function driver(dialect, url) {
  if (dialect === 'sqlite') {
    const db = new (load('libsql'))(url)
    const lent = { query: async (sql) => db.exec(sql), release() {} }
    return plain(
      db,
      async () => [db, lent],
      () => db.close(),
    )
  }
  const pool = dialect === 'postgres' ? pgPool(url) : mysqlPool(url).promise()
  const take = async () => Array(2).fill(await (pool.getConnection?.() ?? pool.connect()))
  return plain(pool, take, () => pool.end())
}

function plain(client, take, close) {
  return {
    client,
    close,
    insert: async (tx, id) => (tx.exec ?? tx.query).call(tx, `insert into item values (${id})`),
    raw: (tx, sql) => (tx.exec ?? tx.query).call(tx, sql),
    async transaction(work) {
      const [tx, connection] = await take()
      await connection.query('begin')
      try {
        const result = await work(tx)
        await connection.query('commit')
        return result
      } catch (error) {
        await connection.query('rollback')
        throw error
      } finally {
        connection.release()
      }
    },
  }
}

/** The part of `sqlite3` that Sequelize uses, on `libsql`. */
function sqlite3OnLibsql() {
  /** `sqlite3` waits this long for a lock, without blocking the event loop. */
  const BUSY_TIMEOUT_MS = 1_000
  class Database {
    constructor(path, _, onOpen) {
      this.filename = path
      this.database = withReader(new (load('libsql'))(path))
      setImmediate(onOpen)
    }
    serialize(work) {
      work()
    }
    run(sql, values, callback) {
      this.all(sql, values, callback, false)
    }
    all(sql, values = [], callback = () => {}, returnsRows = true, untilMs = Date.now() + BUSY_TIMEOUT_MS) {
      const named = Object.fromEntries(Object.entries(values).map(([name, value]) => [name.slice(1), value]))
      try {
        // A statement that fails as busy stays active in `libsql`, so the lock is tried first.
        if (!this.database.inTransaction && !/^(begin|pragma)/i.test(sql))
          this.database.exec('begin immediate; commit')
        const statement = this.database.prepare(sql)
        const rows = statement.reader ? statement.all(named) : statement.run(named) && []
        setImmediate(() => callback.call({}, null, returnsRows ? rows : undefined))
      } catch (error) {
        if (error.code === 'SQLITE_BUSY' && !this.database.inTransaction && Date.now() < untilMs)
          return void setTimeout(() => this.all(sql, values, callback, returnsRows, untilMs), 2)
        setImmediate(() =>
          callback.call({}, Object.assign(error, { message: `${error.code}: ${error.message}` })),
        )
      }
    }
    close(callback) {
      this.database.close()
      callback?.()
    }
  }
  return { Database }
}

/** Statements of `libsql` lack the `reader` of `better-sqlite3`. */
function withReader(database) {
  const prepare = database.prepare.bind(database)
  database.prepare = (sql) => {
    const statement = prepare(sql)
    return Object.defineProperty(statement, 'reader', { value: statement.columns().length > 0 })
  }
  return database
}

function snakeCase(name) {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}
