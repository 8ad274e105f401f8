// Workloads on small pools, on PostgreSQL and virtual time. Each must pass with its declared reserve, and must at least
// end with the default one.
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type RealPostgres, startRealPostgres } from '../../interop/real-postgres.ts'
import { POSTGRES_DATABASES } from '../../interop/test-databases.ts'
import { CURRENT } from '../../release/released-build.js'
import { WORKLOADS } from './workloads.js'

const ROWS = Object.entries(WORKLOADS).flatMap(([name, { sizes }]) => sizes.map((size) => [name, size]))

let postgres: RealPostgres
let urls: string[]

// The server is private, because rows create roles, and those that fail may leave prepared transactions.
beforeAll(async () => {
  postgres = await startRealPostgres(['max_prepared_transactions=200', 'fsync=off', 'autovacuum=off'])
  await POSTGRES_DATABASES.create(postgres.url, 'other')
  urls = [postgres.url, new URL('/other', postgres.url).href]
})

afterAll(() => postgres?.stop())

describe.each([
  ['its declared reserve', true],
  ['the default reserve', false],
])('with %s', (_, isDeclared) => {
  const run = rowRunner()

  it.each(ROWS)('%s, pool of %i', async (name, size) => {
    const { hasEnded, passed, ...rest } = await run({ name, size, isDeclared })
    const mustPass = isDeclared || !WORKLOADS[name].needsDeclaration?.includes(size)
    expect(mustPass ? passed : hasEnded, JSON.stringify(rest)).toBe(true)
  })
})

/** Returns a function that runs a row. Rows share a process until one fails. */
function rowRunner() {
  let child: ChildProcess
  let isReusable = false
  afterAll(() => void child?.kill('SIGKILL'))

  return async (row) => {
    if (!isReusable) {
      child?.removeAllListeners('exit').kill('SIGKILL')
      child = fork(join(import.meta.dirname, 'row-process.js'), [CURRENT, ...urls], {
        execArgv: ['--no-warnings'],
      })
    }

    isReusable = false
    const outcome = await new Promise((resolve, reject) => {
      child.once('exit', (code) => reject(new Error(`the process of the row exited with ${code}`)))
      child.once('message', resolve).send(row)
    })
    child.removeAllListeners('exit')
    isReusable = outcome.passed
    return outcome
  }
}
