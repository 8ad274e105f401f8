import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { refusedAddress } from '../../free-port.ts'
import { openFileBank } from '../../transaction/file-bank.ts'
import { EXIT, fenbu } from './command-line.ts'

describe('fenbu doctor', () => {
  let server: TestServer

  beforeAll(async () => {
    server = await startServer({ only: ['coordination', 'mq'] })
  })

  afterAll(() => server.close())

  it('prints the version and the result for each engine', async () => {
    const { exitCode, stdout } = await fenbu('doctor', server.url, server.amqpUrl)
    expect(stdout.trimEnd().split('\n')).toEqual([
      expect.stringMatching(/^fenbu:.* \d.*: ok$/),
      expect.stringMatching(/^amqp:.* \d.*: ok$/),
    ])
    expect(exitCode).toBe(EXIT.OK)
  })

  it('finds the URLs of engines in a configuration, and fails if one of them does not answer', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-doctor-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const file = join(folder, 'shop.json')
    const gone = await refusedAddress()
    const lock = `redis://me:secret@${gone}/`
    writeFileSync(file, JSON.stringify({ name: 'shop', engines: { lock, all: [server.url] } }))
    const { exitCode, stdout, stderr } = await fenbu('doctor', '--config', file, '--json')
    expect(JSON.parse(stdout)).toEqual([
      {
        url: expect.stringMatching(`^redis:.*${gone}`),
        findings: [{ severity: 'unfit', what: expect.any(String), todo: expect.stringContaining('Check') }],
      },
      { url: expect.stringMatching(/^fenbu:/), version: expect.any(String), findings: [] },
    ])
    expect(stderr).toContain('1 of 2 engines failed the check: redis:')
    expect(exitCode).toBe(EXIT.FAILED)
    expect(stdout + stderr).not.toContain('secret')
  })

  it('accepts a mariadb: URL', async () => {
    const { stdout } = await fenbu('doctor', `mariadb://${await refusedAddress()}/shop`)
    expect(stdout).toContain('ECONNREFUSED')
  })

  it('checks SQLite files without creating any', async () => {
    const { left, right, log } = await openFileBank()
    await right.query('create virtual table words using fts5 (word)')
    const { stdout } = await fenbu('doctor', `sqlite:${left.path}`, `sqlite:${right.path}`, log)
    expect(stdout).toMatch(/left\.db +SQLite [\d.]+: ok\n.*the virtual table words.*there is no file/s)
  })

  it('rejects a missing or unsupported URL', async () => {
    expect(await fenbu('doctor')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('no engine was given'),
    })
    expect(await fenbu('doctor', 'http://localhost')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('postgres://'),
    })
  })
})
