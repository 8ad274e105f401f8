#!/usr/bin/env node
// Prisma's CLI downloads its native schema engine, which the tests cannot rely on. As `PRISMA_SCHEMA_ENGINE_BINARY`, this
// program passes the CLI's JSON-RPC requests to Prisma's WebAssembly build of the same engine. Only for PostgreSQL and SQLite.
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'

const load = createRequire(new URL('../../interop/package.json', import.meta.url))
const valuesOf = (flag) => process.argv.filter((_, at) => process.argv[at - 1] === flag)

// `cli can-connect-to-database`: a database that is down fails at the first request instead.
if (!process.argv.includes('cli') && valuesOf('--datasource').length > 0) {
  const engine = await openEngine(JSON.parse(valuesOf('--datasource')[0]).url)
  for await (const line of createInterface(process.stdin)) {
    const { id, method, params } = JSON.parse(line)
    const answer = await Promise.resolve()
      .then(() => engine[method](params))
      .then(
        (result) => ({ result: result ?? null }),
        (error) => ({ error: { code: 4466, message: method, data: { message: String(error.message) } } }),
      )
    console.log(JSON.stringify({ jsonrpc: '2.0', id, ...answer }))
  }
  process.exit()
}

async function openEngine(url) {
  const path = load.resolve('@prisma/schema-engine-wasm/schema_engine_bg')
  const bindings = await import(pathToFileURL(path))
  const code = readFileSync(join(dirname(path), 'schema_engine_bg.wasm'))
  const { instance } = await WebAssembly.instantiate(code, { './schema_engine_bg.js': bindings })
  bindings.__wbg_set_wasm(instance.exports)
  instance.exports.__wbindgen_start()
  readCharAsText()
  const adapter = url.startsWith('file:') ? sqliteAdapter(url) : postgresAdapter(url)
  const datamodels = valuesOf('--datamodels').map((file) => [file, readFileSync(file, 'utf8')])
  const { bindMigrationAwareSqlAdapterFactory } = load('@prisma/driver-adapter-utils')
  return bindings.SchemaEngine.new({ datamodels }, () => {}, bindMigrationAwareSqlAdapterFactory(adapter))
}

/** The engine selects catalog columns of the type "char", which the adapter refuses. */
function readCharAsText() {
  const { Result, types } = load('pg')
  const { addFields } = Result.prototype
  Result.prototype.addFields = function (fields) {
    for (const field of fields)
      if (field.dataTypeID === types.builtins.CHAR) field.dataTypeID = types.builtins.TEXT
    return addFields.call(this, fields)
  }
}

/** The adapter's own shadow database fails: it is dropped before its pool has ended. This one ends with the test's server. */
function postgresAdapter(url) {
  const { PrismaPg } = load('@prisma/adapter-pg')
  const adapter = new PrismaPg({ connectionString: url })
  adapter.connectToShadowDb = async () => {
    const [main, name] = [await adapter.connect(), `shadow_${randomUUID().slice(0, 8)}`]
    await main.executeScript(`create database ${name}`).finally(() => main.dispose())
    return new PrismaPg({ connectionString: url.replace(/[^/]*$/, name) }).connect()
  }
  return adapter
}

/** The engine sends a whole migration to the shadow database as one statement, of which libsql would run only the first part. */
function sqliteAdapter(url) {
  const { PrismaLibSql } = load('@prisma/adapter-libsql')
  const adapter = new PrismaLibSql({ url })
  adapter.connectToShadowDb = async () => {
    const shadow = await new PrismaLibSql({ url: `${url}-shadow-${randomUUID()}` }).connect()
    const executeRaw = shadow.executeRaw.bind(shadow)
    shadow.executeRaw = (query) =>
      query.args.length > 0 ? executeRaw(query) : shadow.executeScript(query.sql).then(() => 0)
    return shadow
  }
  return adapter
}
