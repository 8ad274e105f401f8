import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { type CoordinationClient, connect } from '../../../src/coordination/index.ts'
import { refusedAddress } from '../../free-port.ts'
import { type Ended, EXIT, fenbu } from './command-line.ts'

/** Tests `fenbu zk` against any server of the ZooKeeper protocol. */
export function describeZkVerbs(
  engineName: string,
  startEngine: () => Promise<{ readonly url: string; stop(): Promise<void> }>,
): void {
  describe(`fenbu zk on ${engineName}`, () => {
    let engine: Awaited<ReturnType<typeof startEngine>>
    let client: CoordinationClient
    let serial = 0

    beforeAll(async () => {
      engine = await startEngine()
      client = connect(engine.url)
    })
    afterAll(async () => {
      await client?.close()
      await engine?.stop()
    })

    /** Runs `fenbu zk` with a fresh znode as its chroot. */
    const fresh = async (): Promise<(verb: string, ...args: string[]) => Promise<Ended>> => {
      const root = `/zk-${++serial}`
      await client.create(root, new Uint8Array())
      return (verb, ...args) => fenbu('zk', verb, ...args, '--url', engine.url + root)
    }
    const done = (stdout: string, stderr = ''): Ended => ({ exitCode: EXIT.OK, stdout, stderr })
    const printed = (stream: 'stdout' | 'stderr'): string =>
      vi
        .mocked(process[stream].write)
        .mock.calls.map(([chunk]) => String(chunk))
        .join('')

    it('creates, sets, gets and lists nodes', async () => {
      const zk = await fresh()
      expect(await zk('create', '/a/b', 'HHKB键盘', '--parents')).toEqual(done('/a/b\n'))
      expect(await zk('create', '/a/n-', '--mode', 'persistent-sequential')).toEqual(
        done('/a/n-0000000001\n'),
      )
      expect(await zk('create', '/a/b/c')).toEqual(done('/a/b/c\n'))
      expect(await zk('get', '/a/b')).toEqual(done('HHKB键盘'))
      expect(await zk('set', '/a/b', '2', '--expect', '0')).toEqual(done('', '/a/b has version 1\n'))
      expect(JSON.parse((await zk('get', '/a/b', '--json')).stdout)).toMatchObject({
        path: '/a/b',
        text: '2',
        stat: { version: 1, czxid: expect.stringMatching(/^0x/) },
      })
      expect(await zk('ls')).toEqual(done('a\n'))
      expect(await zk('ls', '/a')).toEqual(done('b\nn-0000000001\n'))
      expect(await zk('ls', '--recursive')).toEqual(done('/a\n/a/b\n/a/b/c\n/a/n-0000000001\n'))
      expect(JSON.parse((await zk('ls', '/a', '-r', '--json')).stdout)).toHaveLength(3)
      const page = (n: string) => zk('ls', '-r', '--page', n, '--page-size', '3')
      expect(await page('1')).toEqual(done('/a\n/a/b\n/a/b/c\n', 'page 1 of 2; continue with --page 2\n'))
      expect(await page('2')).toEqual(done('/a/n-0000000001\n'))
      expect(await page('3')).toEqual(done(''))
    })

    it('says what is wrong, and what to do', async () => {
      const zk = await fresh()
      const late = await zk('set', '/none', '1')
      expect([late.exitCode, late.stdout]).toEqual([EXIT.FAILED, ''])
      expect(late.stderr).toContain('set /none: NO_NODE (-101)')
      expect(late.stderr).toContain('COORDINATION_NO_NODE')
      expect(await zk('get', 'relative')).toMatchObject({ exitCode: EXIT.USAGE })
      const nowhere = await fenbu('zk', 'ls')
      expect(nowhere).toMatchObject({
        exitCode: EXIT.USAGE,
        stderr: expect.stringContaining('--url is missing'),
      })
    })

    it('deletes a subtree only with --yes', async () => {
      const zk = await fresh()
      for (const path of ['/a/b/c', '/a/d', '/kept']) await zk('create', path, '--parents')
      expect((await zk('rm', '/a')).stderr).toContain('NOT_EMPTY')
      const asked = await zk('rm', '/a', '--recursive')
      expect(asked.exitCode).toBe(EXIT.USAGE)
      expect(asked.stderr).toContain('/a has 3 descendants, so nothing was deleted; add --yes')
      expect((await zk('ls', '-r')).stdout).toContain('/a/b/c')
      expect(await zk('rm', '/a', '-r', '--yes')).toEqual(done('', '4 znodes deleted\n'))
      expect(await zk('ls')).toEqual(done('kept\n'))
      expect(await zk('rm', '/kept', '-r')).toEqual(done(''))
      expect(await zk('rm', '/', '-r', '--yes')).toMatchObject({ exitCode: EXIT.USAGE })
    })

    it('authenticates with the credentials, and never prints them', async () => {
      const zk = await fresh()
      const folder = await mkdtemp(join(tmpdir(), 'fenbu-cli-zk-'))
      onTestFinished(() => rm(folder, { recursive: true }))
      const file = join(folder, 'credentials')
      await writeFile(file, 'alice:s3cret\n')
      const alice = ['--credentials-file', file]
      expect(await zk('create', '/mine', 'x', '--private', ...alice)).toEqual(done('/mine\n'))
      expect((await zk('get', '/mine')).stderr).toContain('COORDINATION_NO_AUTH')
      expect((await zk('stat', '/mine')).stdout).toContain('no permission to read it')
      expect((await zk('stat', '/mine', ...alice)).stdout).toMatch(
        /digest:alice:\S+ may do everything, version 0\n/,
      )
      vi.stubEnv('FENBU_CREDENTIALS', 'alice:s3cret')
      onTestFinished(() => void vi.unstubAllEnvs())
      expect(await zk('get', '/mine')).toEqual(done('x'))
      const gone = `zookeeper://bob:s3cret@${await refusedAddress()}`
      const unreachable = await fenbu('zk', 'ls', '--url', gone, '--timeout-ms', '50')
      expect(unreachable.exitCode).toBe(EXIT.FAILED)
      expect(unreachable.stderr).not.toContain('s3cret')
    })

    it('shows the stat of a znode as text and as JSON', async () => {
      const zk = await fresh()
      await zk('create', '/a', '123')
      const { stdout } = await zk('stat', '/a')
      expect(stdout).toMatch(/^created {3}20\d\d-\S+Z {2}by transaction 0x[0-9a-f]+\n/)
      expect(stdout).toContain('data      3 bytes, version 0\n')
      expect(stdout).toContain('acl       world:anyone may do everything, version 0\n')
      expect(JSON.parse((await zk('stat', '/a', '--json')).stdout)).toMatchObject({
        dataLength: 3,
        acl: [{ permissions: 31 }],
      })
    })

    it('prints changes as they happen, until Ctrl-C', async () => {
      const zk = await fresh()
      const path = `/zk-${serial}`
      const watching = zk('watch', '/', '--recursive')
      await vi.waitFor(() => expect(printed('stderr')).toBe('watching /; press Ctrl-C to stop\n'), 30_000)
      await client.create(`${path}/a`, new Uint8Array())
      await client.delete(`${path}/a`)
      await vi.waitFor(() => expect(printed('stdout')).toBe('created\t/a\ndeleted\t/a\n'), 30_000)
      process.emit('SIGINT')
      expect(await watching).toMatchObject({ exitCode: EXIT.OK })
    })
  })
}
