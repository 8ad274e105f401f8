import { spawn } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePort } from '../../free-port.ts'
import { startRealZooKeeper } from '../../interop/real-zookeeper.ts'
import { loopbackHosts } from '../cluster/processes/hosts.ts'
import { startServerProcess } from './server-process.ts'

/** Debian's own Python: the one that has Debian's packages. */
const PYTHON = '/usr/bin/python3'
const KAZOO_TESTS = '/usr/lib/python3/dist-packages/kazoo/tests'
const HERE = import.meta.dirname
const CLI = join(HERE, '../../../dist/cli/main.js')

/** Tests of kazoo that one server alone cannot pass; three do, below. */
const FOR_THREE: readonly string[] = ['test_update_host_list', 'TestReadOnlyMode']
/** They ask for what is not there yet. */
const LEFT_OUT: readonly string[] = ['TestReconfig']

/** Whole files: SASL, and the same tests on other ways to wait, whose libraries need not be there. */
const FILES_LEFT_OUT: readonly string[] = [
  'test_sasl.py',
  'test_gevent_handler.py',
  'test_eventlet_handler.py',
]

/** As many as there are in Debian's 2.8.0: fewer means that something was not run. */
const PASSED_MIN = 297

type Server = readonly [port: number, command: readonly string[]]

describe('kazoo, the Python client', () => {
  let folder: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'fenbu-kazoo-'))
  })
  afterAll(() => rm(folder, { recursive: true, force: true }))

  async function passes(servers: readonly Server[], chosen: string): Promise<number> {
    const files = readdirSync(KAZOO_TESTS).filter(
      (name) => /^test_.*\.py$/.test(name) && !FILES_LEFT_OUT.includes(name),
    )
    const { output } = await python(
      [
        ...['-m', 'pytest', '-q', '-p', 'no:cacheprovider', '-p', 'conftest', '-c', '/dev/null'],
        `--rootdir=${folder}`,
        ...['-k', chosen],
        ...files.map((name) => join(KAZOO_TESTS, name)),
      ],
      {
        PYTHONPATH: join(HERE, '../../interop/kazoo'),
        PYTHONDONTWRITEBYTECODE: '1',
        ZOOKEEPER_VERSION: '3.8.0',
        KAZOO_SERVERS: JSON.stringify(servers),
      },
    )
    const failed = /(\d+) (?:failed|errors?)/.exec(output)?.[1]
    expect(failed, output.slice(-6_000)).toBeUndefined()
    return Number(/(\d+) passed/.exec(output)?.[1])
  }

  it('passes its own tests', async () => {
    const port = await freePort()
    const program = join(HERE, 'server-process.mjs')
    const command = [process.execPath, program, join(folder, 'data'), String(port)]
    const without = [...FOR_THREE, ...LEFT_OUT].map((name) => `not ${name}`).join(' and ')
    expect(await passes([[port, command]], without)).toBeGreaterThanOrEqual(PASSED_MIN)
  }, 600_000)

  it('passes those that need three servers, and stop some of them', async () => {
    const { addresses } = await loopbackHosts(3)
    const servers = addresses.map((address, i): Server => {
      const port = address.split(':')[1]!
      const data = join(folder, `member ${i}`)
      const options = ['--port', port, '--data', data, '--cluster', addresses.join()]
      return [Number(port), [process.execPath, CLI, 'server', ...options]]
    })
    expect(await passes(servers, FOR_THREE.join(' or '))).toBe(FOR_THREE.length)
  })
})

describe('a program that uses kazoo', () => {
  for (const [name, start] of [
    ['fenbu', startServerProcess],
    ['ZooKeeper', startRealZooKeeper],
  ] as const)
    it(`finds what it expects on ${name}`, async () => {
      const server = await start()
      try {
        const script = join(HERE, '../../interop/kazoo/program.py')
        const { output, code } = await python([script, `127.0.0.1:${server.port}`], {})
        expect(code, output).toBe(0)
        expect(output).toMatch(/^41 checks passed$/m)
      } finally {
        await server.stop()
      }
    })
})

function python(
  args: readonly string[],
  environment: Readonly<Record<string, string>>,
): Promise<{ output: string; code: number | null }> {
  return new Promise((resolve, reject) => {
    const child = spawn(PYTHON, args, {
      env: { ...process.env, ...environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    let output = ''
    const add = (chunk: Buffer): void => {
      output += chunk.toString()
    }
    child.stdout.on('data', add)
    child.stderr.on('data', add)
    child.once('error', reject)
    child.once('close', (code) => resolve({ output, code }))
  })
}
