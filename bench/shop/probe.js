// Preloaded into every process of a shop with --import. It does nothing until the benchmark sends it a command.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isMainThread } from 'node:worker_threads'

const require = createRequire(import.meta.url)
const name = process.argv.includes('--name') ? process.argv[process.argv.indexOf('--name') + 1] : 'supervisor'
const statements = new Map()
const restore = []
let profiler

const COMMANDS = {
  /** Wraps the SQLite driver that the process has loaded, if any. */
  startCounting() {
    const libsql = Object.keys(require.cache).find((path) => path.endsWith('/libsql/index.js'))
    const Database = libsql ? require(libsql) : process.getBuiltinModule('node:sqlite')?.DatabaseSync
    if (!Database) return
    const database = new Database(':memory:')
    const statement = Object.getPrototypeOf(database.prepare('select 1'))
    database.close()
    observe(Database.prototype, 'exec', (_, text) => {
      for (const part of text.split(';')) if (part.trim() !== '') count(part)
    })
    // In libsql, `all` calls `iterate`.
    for (const method of ['run', 'get', 'iterate', ...(libsql ? [] : ['all'])])
      observe(statement, method, (self) => count(self.sourceSQL ?? texts.get(self) ?? 'unknown'))
  },

  /** Wraps each copy of `pg` that the process has loaded. One call of `query` is one round trip. */
  startCountingRoundTrips() {
    for (const path of Object.keys(require.cache).filter((each) => each.endsWith('/pg/lib/client.js')))
      observe(require(path).prototype, 'query', (_, config) => count(config.text ?? config))
  },

  stopCounting() {
    for (const undo of restore.splice(0)) undo()
    const counts = [...statements]
    statements.clear()
    return counts
  },

  async startProfile() {
    profiler = new (await import('node:inspector/promises')).Session()
    profiler.connect()
    await profiler.post('Profiler.enable')
    await profiler.post('Profiler.start')
  },

  async stopProfile(folder) {
    const { profile } = await profiler.post('Profiler.stop')
    profiler.disconnect()
    writeFileSync(join(folder, `${name}.cpuprofile`), JSON.stringify(profile))
  },

  async memory() {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc')
    // Finalizers run between the two collections.
    collect()
    await new Promise(setImmediate)
    collect()
    return { name, heapBytes: getHeapStatistics().used_heap_size, rssBytes: process.memoryUsage.rss() }
  },
}

function count(text) {
  statements.set(text, (statements.get(text) ?? 0) + 1)
}

function observe(prototype, method, observer) {
  const original = prototype[method]
  prototype[method] = function (...args) {
    observer(this, args[0])
    return original.apply(this, args)
  }
  restore.push(() => {
    prototype[method] = original
  })
}

/** The text of each libsql statement, which libsql does not keep. Recorded only for `--statements`. */
const texts = new WeakMap()
if (isMainThread && process.env.SHOP_PROBE_TEXTS) {
  const { prototype } = createRequire(process.argv[1])('libsql')
  const { prepare } = prototype
  prototype.prepare = function (text) {
    const statement = prepare.call(this, text)
    texts.set(statement, text)
    return statement
  }
}

// A worker thread may block for good, and then could not answer.
if (isMainThread) {
  const socket = connect(process.env.SHOP_PROBE).unref()
  // A shop must not outlive a benchmark that is killed.
  socket.on('error', () => undefined).on('close', () => process.exit(1))
  createInterface({ input: socket })
    .on('error', () => undefined)
    .on('line', async (line) => {
      const [command, argument] = JSON.parse(line)
      socket.write(`${JSON.stringify((await COMMANDS[command](argument)) ?? null)}\n`)
    })
}
