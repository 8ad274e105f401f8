// Rules that have one implementation (ARCHITECTURE.md). Each list of exceptions is exact, so a stale entry fails too.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'
import { Syntax } from './syntax.ts'

/** Files of `src/` with a repeating timer that is not a `BackgroundTask`, by reason. */
const REPEATING_TIMERS = {
  'the task and the timers themselves': ['platform/base/background-task.ts', 'platform/host/world.ts'],
  'ticks of protocol state machines, which are synchronous so that the simulator can drive them': [
    'sql/pool/core/pool-admission.ts',
    'server/cluster/replica.ts',
    'server/coordination/core/serving/proposer.ts',
    'server/coordination/core/serving/reaper.ts',
    'server/coordination/core/serving/serving-lease.ts',
    'server/coordination/core/serving/session-expiry.ts',
    'server/data-sets/ap-replica.ts',
    'transaction/coordinator/coordinator.ts',
    'transaction/core/file-participant.ts',
  ],
  "a connection's heartbeats and reconnection, which must not back off or wait for I/O": [
    'dal/runtime/local-transaction.ts',
    'server/cluster/peers/connection/admin-session.ts',
    'server/cluster/peers/connection/peer-link.ts',
    'platform/host/connection/linger.ts',
    'platform/host/connection/watchdog.ts',
    'platform/host/dialling/server-selector.ts',
    'kv/client/request-connection.ts',
    'mq/connection/broker-link.ts',
    'mq/connection/recovering-connection.ts',
    'server/broker/client-connection.ts',
    'rpc/client/connection/channels.ts',
    'rpc/http/message-stream.ts',
    'rpc/server/connection/keepalive.ts',
  ],
  'a deadline or batching delay that is set again, and runs no asynchronous work': [
    'dal/runtime/driver.ts',
    'dubbo/provider/triple-call.ts',
    'platform/base/close-deadline.ts',
    'platform/engines/time-limit.ts',
    'governance/guard/loop-delay.ts',
    'lock/session/expiry.ts',
    'mq/consuming/batcher.ts',
    'mq/topology/declaration-channels.ts',
    'mq/failures/marker-channel.ts',
    'rpc/deadline-timer.ts',
    'server/storage/group-commit.ts',
  ],
  'a measurement of how late the timer itself fires': ['governance/guard/process-pauses.ts'],
  'a trigger of checks that have their own deadlines, which runs only under load': [
    'dal/runtime/source-connections.ts',
  ],
  'retries of an operation for which a caller or an accepted write waits': [
    'lock/engines/sql/queue-poller.ts',
    'lock/engines/sql/row-batcher.ts',
    'lock/recipes/backlog.ts',
    'tools/cli/verbs/mq-watch.ts',
    'platform/engines/redis/redis.ts',
    'server/cluster/peers/cluster-node.ts',
    'server/cluster/peers/group/snapshot-sender.ts',
    'server/coordination/replica-access.ts',
    'server/broker/page-files.ts',
    'server/broker/replica-adapter.ts',
    'server/member/cluster-server.ts',
    'server/storage/segment-set.ts',
    'transaction/coordinator/decision-writer.ts',
    'transaction/coordinator/last-agent-writer.ts',
    'sql/pool/pool-size-probe.ts',
  ],
}

/** Files of `src/` that use the platform's timers instead of `Timers`, by reason. */
const PLATFORM_TIMERS = {
  'implementations of Timers; those of a guard follow the fake timers of an application': [
    'platform/host/world.ts',
    'governance/guard/guard-world.ts',
  ],
  'a measurement of real pauses, which must not follow the fake timers of an application': [
    'governance/guard/process-pauses.ts',
  ],
  'delays that time nothing out, in modules that may not import host': [
    'platform/telemetry/log-rate.ts',
    'testing/fault-proxy.ts',
  ],
}

/** They give the tasks of one module their common settings. */
const TASK_FACTORIES = ['src/registry/registry-task.ts']

/** The engines diagnose a refused login in the same way for all kinds of servers. */
const SQL_ERRORS = ['sql/connection/sql-errors.ts', 'platform/engines/sql-logins.ts']
/** The modules that reach an SQL database. */
const SQL_MODULES =
  /^(app|dal|id|inbox|lock|nestjs|outbox|session|sql|transaction|workflow|tools\/cli|platform\/engines)\//
/** Numbers in those modules that only look like error numbers. */
const OTHER_NUMBERS = {
  // Type OIDs.
  'dal/engines/postgres.ts': [1042, 1043, 1082, 1083, 1114, 1184, 2950, 3802, 1009, 1231, 1115, 1182],
  // Default ports.
  'platform/engines/url-addresses.ts': [2181, 2379],
  'platform/engines/etcd/url.ts': [2379],
  'sql/connection/mssql.ts': [1433],
  // The polynomial of CRC16.
  'platform/engines/redis/cluster.ts': [0x1021],
  // A bit mask, and ten years in days.
  'id/core/uuid.ts': [4095],
  'session/backends/fenbu.ts': [3650],
  'transaction/options.ts': [3650],
}

/** Local variants of the rules for errors and callbacks, each with an example. */
const LOCAL_VARIANTS = [
  ['composite signal of Node, which leaks', /AbortSignal\.any\(/, 'AbortSignal.any([one, other])'],
  [
    'own warning of a hook that failed',
    /[wW]arn\w*\(\s*['`](?:[\w.]+|\$\{hook\}) failed/,
    "warn('onDead failed')",
  ],
  [
    'warning or problem that omits the causes of its error',
    /(?:[wW]arn\w*\(\s*`.*|detail: |[pP]roblem(?::| =) )(?:shownError\(|String\((?:error|cause)\))/,
    'warn(`failed: ` + shownError(error))',
  ],
  [
    'own reading of a message, which may be empty',
    /instanceof Error \? \w+\.message/,
    'cause instanceof Error ? cause.message : cause',
  ],
] as const

/** Directories whose objects hold references to each other, so that their files import each other's types. */
const MUTUAL_TYPES = ['sim/models/tree/', 'src/server/broker/core/']

const parse = (file: string) => [file, new Syntax(readFileSync(file, 'utf8'))] as const
const sources = new Map(
  ['src', 'sim'].flatMap((root) => globSync(root, (path) => path.endsWith('.ts')).map(parse)),
)

/** The findings in each file of `src/` that has any. */
function findings(find) {
  const inProduct = [...sources].filter(([file]) => file.startsWith('src/'))
  const all = inProduct.map(([file, syntax]) => [file.slice('src/'.length), find(syntax)])
  return Object.fromEntries(all.filter(([, found]) => found.length > 0))
}

const texts = [...sources.keys()].map((file) => [file, readFileSync(file, 'utf8')])
const filesWith = (pattern) => texts.filter(([, text]) => pattern.test(text)).map(([file]) => file)

const exactly = (files: string[]) => Object.fromEntries(files.map((file) => [file, expect.any(Array)]))

/** One cycle for each import that closes one, as the list of its files. */
function cyclesOf(files: Map<string, Syntax>, withTypes: boolean): string[][] {
  const cycles: string[][] = []
  const done = new Set<string>()
  const visit = (file: string, path: string[]) => {
    if (path.includes(file)) cycles.push(path.slice(path.indexOf(file)))
    if (path.includes(file) || done.has(file)) return
    for (const { target, isType } of files.get(file)?.imports() ?? [])
      if (withTypes || !isType) visit(join(dirname(file), target), [...path, file])
    done.add(file)
  }
  for (const file of files.keys()) visit(file, [])
  return cycles
}

describe('the source', () => {
  it('repeats work only through BackgroundTask', () => {
    expect(findings((file) => file.repeatingTimers())).toEqual(
      exactly(Object.values(REPEATING_TIMERS).flat()),
    )
  })

  it('has every background task on the page that lists them', () => {
    const listed = readFileSync('docs/internals/background-tasks.md', 'utf8').matchAll(/^\| `(\S+\.ts)`/gm)
    const creating = [...sources.keys()].filter((file) =>
      /new BackgroundTask\(|\bregistryTask\(/.test(readFileSync(file, 'utf8')),
    )
    const files = new Set([...listed].map(([, file]) => `src/${file}`))
    expect([...files, ...TASK_FACTORIES].sort()).toEqual(creating.sort())
  })

  it('bounds its waits with Timers, which read pending input first', () => {
    expect(findings((file) => file.platformTimers())).toEqual(exactly(Object.values(PLATFORM_TIMERS).flat()))
  })

  it('has the error codes and numbers of SQL databases only in their two files', () => {
    expect(findings((file) => file.sqlErrorCodes())).toEqual(exactly(SQL_ERRORS))
    const numbers = Object.entries(findings((file) => file.sqlErrorNumbers()))
    expect(Object.fromEntries(numbers.filter(([file]) => SQL_MODULES.test(file)))).toEqual({
      ...OTHER_NUMBERS,
      ...exactly(SQL_ERRORS),
    })
  })

  it.each([
    ['the lock for creating tables', /pg_advisory_xact_lock\(hashtext\(/, 'sql/schema/postgres-creation.ts'],
    [
      "the database's clock",
      /epoch(?:',| from) \w*(?:now|timestamp)\(\)\)|julianday\(|utc_timestamp\(3/,
      'sql/clock.ts',
    ],
    ['the text for the causes of an error', /['`][;, (]+caused by /, 'platform/base/error-description.ts'],
    ['the test for a thenable', /\.then [!=]== 'function'/, 'platform/base/async.ts'],
    [
      'the rethrow as an uncaught exception',
      /(?:queueMicrotask|nextTick|setImmediate)\(\(\) => \{\s*throw /,
      'platform/telemetry/user-hook.ts',
    ],
    ['the names of secrets', /password\|passwd/, 'platform/base/secrets.ts'],
    ['the settings of the planner', /enable_bitmapscan/, 'sql/connection/postgres/fragments.ts'],
    [
      'the replacement of a small file',
      /writeDurably\(0, new TextEncoder.*\.rename\(/s,
      'server/storage/shared.ts',
    ],
  ])('has %s in one file', (_, pattern, home) => {
    expect(filesWith(pattern)).toEqual([`src/${home}`])
  })

  it.each(LOCAL_VARIANTS)('has no %s', (_, pattern, example) => {
    expect(example).toMatch(pattern)
    expect(filesWith(pattern).filter((file) => file.startsWith('src/'))).toEqual([])
  })

  it('lets only the documented listeners cause an uncaught exception', () => {
    expect(filesWith(/callOrThrowLater\(\(/)).toEqual([
      'src/coordination/listeners.ts',
      'src/governance/guard/guard.ts',
      'src/server/base-server.ts',
      'src/server/embedded-server.ts',
    ])
  })

  it('finds the strings of SQL only with the lexer', () => {
    const files = Object.keys(findings((file) => file.quotePatterns()))
    expect(files.filter((file) => SQL_MODULES.test(file))).toEqual([])
  })

  it('asks the rules of an engine in the DAL, and never compares its name', () => {
    const found = Object.entries(findings((file) => file.engineNameTests()))
    expect(Object.fromEntries(found.filter(([file]) => file.startsWith('dal/')))).toEqual({})
  })

  it('has no import cycle at run time', () => {
    expect(cyclesOf(sources, false)).toEqual([])
  })

  it('has import cycles through types only within the listed directories', () => {
    const places = cyclesOf(sources, true).map(
      (cycle) =>
        MUTUAL_TYPES.find((place) => cycle.every((file) => file.startsWith(place))) ?? cycle.join(' > '),
    )
    expect([...new Set(places)].sort()).toEqual(MUTUAL_TYPES)
  })
})

describe('the checks find', () => {
  it.each([
    ['repeatingTimers', 'setInterval(poll, 5)'],
    ['repeatingTimers', 'function poll() { timers.after(5, poll) }'],
    [
      'repeatingTimers',
      'class A { #arm() { timers.after(5, () => this.#run()) } async #run() { await x; this.#arm() } }',
    ],
    ['repeatingTimers', 'while (!this.isClosed) await sleep(timers, 5)'],
    ['platformTimers', 'setTimeout(late, 5)'],
    ['platformTimers', 'fetch(url, { signal: AbortSignal.timeout(5) })'],
    ['platformTimers', "import { setTimeout as sleep } from 'node:timers/promises'"],
    ['sqlErrorCodes', "code === '40P01'"],
    ['sqlErrorCodes', "code === 'ER_LOCK_DEADLOCK'"],
    ['sqlErrorCodes', '/^(08|57P)/.test(code)'],
    ['sqlErrorCodes', 'const { errno } = error'],
    ['quotePatterns', "text.replace(/'[^']*'/g, '')"],
    ['engineNameTests', "engine.name !== 'postgres'"],
    ['engineNameTests', "switch (flavor) { case 'mysql': break }"],
    ['engineNameTests', "['mysql', 'sqlite'].includes(flavor)"],
    ['sqlErrorNumbers', 'const DUPLICATE_KEY = 1_062'],
  ])('%s in %s', (check, source) => {
    expect(new Syntax(source)[check]()).toHaveLength(1)
  })

  it('no repetition in a single timeout', () => {
    expect(new Syntax('function wait() { timers.after(5, () => reject(late)) }').repeatingTimers()).toEqual(
      [],
    )
  })

  it('a cycle of values, and one through a type', () => {
    const files = (back: string) =>
      new Map([
        ['a.ts', new Syntax("export { b } from './b.ts'")],
        ['b.ts', new Syntax(back)],
      ])
    expect(cyclesOf(files("await import('./a.ts')"), false)).toEqual([['a.ts', 'b.ts']])
    expect(cyclesOf(files("import type { A } from './a.ts'"), false)).toEqual([])
    expect(cyclesOf(files("import type { A } from './a.ts'"), true)).toEqual([['a.ts', 'b.ts']])
  })
})
