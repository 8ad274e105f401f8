import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { EXIT, fenbu } from './command-line.ts'

describe('fenbu id', () => {
  let server: TestServer

  beforeAll(async () => {
    server = await startServer({ only: ['coordination'] })
  })

  afterAll(() => server.close())

  it.each([
    ['uuidv7', /^[0-9a-f-]{36}$/],
    ['uuidv4', /^[0-9a-f-]{36}$/],
    ['objectid', /^[0-9a-f]{24}$/],
    ['snowflake', /^\d{17,19}$/],
  ])('generates ids of the scheme %s, which fenbu id inspect decodes', async (scheme, pattern) => {
    const { stdout } = await fenbu('id', 'next', '--scheme', scheme, '--count', '3', '--url', server.url)
    const ids = stdout.trimEnd().split('\n')
    expect(new Set(ids).size).toBe(3)
    for (const id of ids) expect(id).toMatch(pattern)
    const inspected = JSON.parse((await fenbu('id', 'inspect', ids[0]!)).stdout)
    if (scheme !== 'uuidv4') expect(Math.abs(Date.parse(inspected.time) - Date.now())).toBeLessThan(600_000)
  })

  it('continues one sequence across commands that use the same engine', async () => {
    const next = ['id', 'next', '--scheme', 'strict', '--name', 'bill', '--url', server.url]
    expect((await fenbu(...next, '--count', '2')).stdout).toBe('1\n2\n')
    expect((await fenbu(...next)).stdout).toBe('3\n')
  })

  it('makes and reads snowflakes of another layout', async () => {
    const layout = ['--layout', '41/6/6/0']
    const { stdout } = await fenbu(
      'id',
      'next',
      '--scheme',
      'snowflake',
      '--name',
      'small',
      '--url',
      server.url,
      ...layout,
    )
    const { timeMs } = JSON.parse((await fenbu('id', 'inspect', stdout.trim(), ...layout)).stdout)
    expect(timeMs).toBe(Math.floor(Number(stdout) / 2 ** 12))
    expect(Math.abs(timeMs - Date.now())).toBeLessThan(600_000)
  })

  it('rejects --url without --scheme instead of printing a UUID', async () => {
    expect(await fenbu('id', 'next', '--name', 'order', '--url', server.url)).toMatchObject({
      exitCode: EXIT.USAGE,
      stdout: '',
      stderr: expect.stringContaining('--url needs --scheme'),
    })
  })

  it('says what is missing or wrong', async () => {
    expect(await fenbu('id', 'next', '--scheme', 'strict')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('needs --url'),
    })
    expect(await fenbu('id', 'inspect', 'HHKB')).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('is not an id'),
    })
  })
})
