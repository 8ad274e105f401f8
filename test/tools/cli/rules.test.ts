import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { type Ended, EXIT, fenbu } from './command-line.ts'

describe('fenbu rules', () => {
  let server: TestServer
  let folder: string
  let serial = 0

  beforeAll(async () => {
    server = await startServer()
    folder = await mkdtemp(join(tmpdir(), 'fenbu-cli-rules-'))
  })
  afterAll(async () => {
    await server?.close()
    await rm(folder, { recursive: true, force: true })
  })

  /** Runs `fenbu rules` under a fresh root znode. */
  const freshRoot = (): ((verb: string, ...args: string[]) => Promise<Ended>) => {
    const root = `root${++serial}`
    return (verb, ...args) => fenbu('rules', verb, ...args, '--url', server.url, '--root', root)
  }
  const fileOf = async (...rules: object[]): Promise<string> => {
    const file = join(folder, `rules${++serial}.json`)
    await writeFile(file, JSON.stringify({ format: 1, rules }))
    return file
  }

  it('sets, shows, compares and rolls back rules', async () => {
    const rules = freshRoot()
    const first = { service: 'order', timeoutMs: 800 }
    const second = { service: 'order', timeoutMs: 500, balancer: 'random' }
    expect(JSON.parse((await rules('get')).stdout)).toEqual({ format: 1, rules: [] })
    expect(await rules('set', await fileOf(first))).toEqual({
      exitCode: EXIT.OK,
      stdout: 'version 1 is active\n  calls to order.*: a new rule (timeoutMs 800)\n',
      stderr: '',
    })
    const file = await fileOf(second)
    const difference =
      'calls to order.*: timeoutMs changes from 800 to 500\ncalls to order.*: balancer is now "random"\n'
    expect((await rules('diff', file)).stdout).toBe(difference)
    expect((await rules('set', file, '--expect', '1')).exitCode).toBe(EXIT.OK)
    expect((await rules('diff', '1', '2')).stdout).toBe(difference)
    expect(await rules('diff', '2')).toEqual({ exitCode: EXIT.OK, stdout: '', stderr: 'no differences\n' })
    expect((await rules('set', file)).stdout).toBe(
      'version 3 is active\n  no differences from the previous version\n',
    )
    expect((await rules('rollback', '1')).stdout).toBe('version 4 is active, with the rules of version 1\n')
    expect(JSON.parse((await rules('get')).stdout)).toEqual({ format: 1, rules: [first] })
    expect(JSON.parse((await rules('get', '2')).stdout)).toEqual({ format: 1, rules: [second] })
    expect((await rules('get', '--list')).stdout).toMatch(/^VERSION\tSET\tRULES\n1\t\S+Z\t1\n2\t\S+Z\t1\n3\t/)
  })

  it('takes a file as editors on Windows write it', async () => {
    const rules = freshRoot()
    const file = join(folder, 'windows.json')
    await writeFile(
      file,
      '\ufeff{\r\n  "format": 1,\r\n  "rules": [{ "service": "order", "timeoutMs": 800 }]\r\n}\r\n',
    )
    expect((await rules('set', file)).stdout).toContain('version 1 is active')
    expect((await rules('set', file, '--force')).stdout).toContain('version 2 is active')
    await writeFile(file, '{ "format": 1, "rules": [] }', 'utf16le')
    expect((await rules('set', file)).stderr).toContain('save it as UTF-8')
  })

  it('refuses wrong rules with the path, keeps the old ones, and names the code', async () => {
    const rules = freshRoot()
    const { exitCode, stdout, stderr } = await rules('set', await fileOf({ timeoutMs: 0 }))
    expect([exitCode, stdout]).toEqual([EXIT.FAILED, ''])
    expect(stderr).toContain('rules[0].timeoutMs is 0')
    expect(stderr).toContain('GOVERNANCE_RULES_INVALID')
    expect((await rules('rollback', '7')).stderr).toContain(
      'there is no version 7 of the rules; versions: none',
    )
  })

  it('wants --force for rules that would reject everything', async () => {
    const rules = freshRoot()
    const file = await fileOf({ service: 'order', limit: { type: 'token-bucket', perSecond: 0 } })
    const refused = await rules('set', file)
    expect(refused.exitCode).toBe(EXIT.FAILED)
    expect(refused.stderr).toContain('all calls to order.* would be refused')
    expect(refused.stderr).toContain('--force')
    expect((await rules('diff', file)).stderr).toContain('GOVERNANCE_RULES_REJECT_ALL')
    expect((await rules('diff', file, '--force')).stdout).toContain('limit.perSecond 0')
    expect((await rules('set', file, '--force')).exitCode).toBe(EXIT.OK)
    expect(JSON.parse((await rules('get')).stdout)).toMatchObject({ force: true })
  })

  it('compares two files without a server, and asks for one where it needs it', async () => {
    const [one, other] = [await fileOf({ timeoutMs: 800 }), await fileOf({ timeoutMs: 500 })]
    expect(await fenbu('rules', 'diff', one, other)).toEqual({
      exitCode: EXIT.OK,
      stdout: 'calls to *.*: timeoutMs changes from 800 to 500\n',
      stderr: '',
    })
    const alone = await fenbu('rules', 'diff', one)
    expect(alone.exitCode).toBe(EXIT.USAGE)
    expect(alone.stderr).toContain('--url is missing')
  })

  it('does not overwrite a concurrent change with --expect', async () => {
    const rules = freshRoot()
    await rules('set', await fileOf({ timeoutMs: 100 }))
    const late = await rules('set', await fileOf({ timeoutMs: 200 }), '--expect', '0')
    expect(late.exitCode).toBe(EXIT.FAILED)
    expect(late.stderr).toContain('GOVERNANCE_RULES_CHANGED')
  })

  it('calls a file that is not there a usage error', async () => {
    const { exitCode, stderr } = await freshRoot()('set', join(folder, 'nowhere.json'))
    expect(exitCode).toBe(EXIT.USAGE)
    expect(stderr).toContain('nowhere.json cannot be read')
  })
})
