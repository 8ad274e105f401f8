import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, extname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { seededRandom, VirtualDisk, VirtualTime } from '../../../sim/simulator/index.ts'
import type { Files } from '../../../src/platform/base/index.ts'
import { DiskThread } from '../../../src/platform/host/disk/disk-thread.ts'
import { LOCK_GRACE_MS } from '../../../src/platform/host/disk/folder-lock.ts'
import { type NodeFiles, nodeFiles } from '../../../src/platform/host/disk/index.ts'

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'fenbu-files-'))
})
afterEach(() => rmSync(root, { recursive: true }))

interface Subject {
  readonly files: Files
  close(): Promise<void>
}

function realDisk(): Subject {
  const files = nodeFiles(root)
  return { files, close: () => files.close() }
}

/** Time runs by itself while the subject is open. */
function virtualDisk(): Subject {
  const time = new VirtualTime()
  const disk = new VirtualDisk(time, seededRandom(1))
  let isOpen = true
  const pump = (): void => {
    time.runNext()
    if (isOpen) setImmediate(pump)
  }
  pump()
  return {
    files: disk.mount().files,
    close: async () => {
      isOpen = false
    },
  }
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const textOf = (content: Uint8Array): string => new TextDecoder().decode(content)

describe.each([
  ['the real disk', realDisk],
  ['the virtual disk', virtualDisk],
])('files on %s', (_name, make) => {
  let subject: Subject
  let files: Files
  beforeEach(() => {
    subject = make()
    files = subject.files
  })
  afterEach(() => subject.close())

  test('are read back as they were written, in part too, and no further than their end', async () => {
    await files.makeFolder('a/b')
    const file = await files.open('a/b/c', 'create')
    await file.write(0, bytes('hello world'))
    await file.writeDurably(6, bytes('there'))
    await file.datasync()
    expect(await file.size()).toBe(11)
    expect(textOf(await file.read(0, 100))).toBe('hello there')
    expect(textOf(await file.read(6, 3))).toBe('the')
    expect((await file.read(50, 10)).length).toBe(0)
    await file.truncate(5)
    expect(textOf(await file.read(0, 100))).toBe('hello')
    await file.close()
    await file.close()
    const again = await files.open('a/b/c', 'read')
    expect(textOf(await again.read(0, 100))).toBe('hello')
    await again.close()
  })

  test('leave zeros where nothing was written', async () => {
    const file = await files.open('sparse', 'create')
    await file.write(100, bytes('x'))
    expect((await file.read(0, 100)).every((byte) => byte === 0)).toBe(true)
    await file.close()
  })

  test('are written as the buffer is when it is handed over, also a part of a larger one', async () => {
    const file = await files.open('part', 'create')
    const large = bytes('0123456789')
    await file.write(0, large.subarray(3, 6))
    await file.writeDurably(3, large.subarray(0, 2))
    expect(textOf(await file.read(0, 10))).toBe('34501')
    expect(textOf(large), 'the caller keeps its buffer').toBe('0123456789')
    const shared = new Uint8Array(new SharedArrayBuffer(4)).fill(0x78)
    await file.write(5, shared.subarray(0, 2))
    await file.writeDurably(7, shared.subarray(2))
    expect(textOf(await file.read(5, 10))).toBe('xxxx')
    await file.close()
  })

  test('are listed by name, renamed in one step over another, and removed', async () => {
    await files.makeFolder('f')
    for (const name of ['f/b', 'f/a', 'f/c']) await (await files.open(name, 'create')).close()
    const file = await files.open('f/c', 'write')
    await file.write(0, bytes('new'))
    await file.close()
    await files.rename('f/c', 'f/a')
    await files.syncFolder('f')
    expect(await files.list('f')).toEqual(['a', 'b'])
    const renamed = await files.open('f/a', 'read')
    expect(textOf(await renamed.read(0, 10))).toBe('new')
    await renamed.close()
    await files.remove('f/a')
    expect(await files.list('f')).toEqual(['b'])
    expect(await files.list('nowhere')).toEqual([])
    expect(await files.freeBytes('f')).toBeGreaterThan(0)
  })

  test('say in their errors what was wrong', async () => {
    await expect(files.open('missing', 'read')).rejects.toMatchObject({ code: 'FILE_NOT_FOUND' })
    await expect(files.open('missing', 'write')).rejects.toMatchObject({ code: 'FILE_NOT_FOUND' })
    await expect(files.remove('missing')).rejects.toMatchObject({ code: 'FILE_NOT_FOUND' })
    const file = await files.open('there', 'create')
    await expect(files.open('there', 'create')).rejects.toMatchObject({ code: 'FILE_EXISTS' })
    await file.close()
    await expect(file.write(0, bytes('x'))).rejects.toMatchObject({ code: 'FILE_CLOSED' })
    await expect(file.writeDurably(0, bytes('x'))).rejects.toMatchObject({ code: 'FILE_CLOSED' })
  })

  test('are in a directory that one owner at a time can lock', async () => {
    await files.makeFolder('f')
    const lock = await files.lock('f')
    await expect(files.lock('f')).rejects.toMatchObject({ code: 'FILE_LOCKED' })
    await lock.release()
    await (await files.lock('f')).release()
  })
})

describe('a real folder', () => {
  let files: NodeFiles
  beforeEach(() => {
    files = nodeFiles(root)
  })
  const children: ReturnType<typeof spawn>[] = []
  afterEach(async () => {
    for (const child of children.splice(0)) child.kill('SIGKILL')
    await files.close()
  })

  /** Another process that locks the directory, reports that, and keeps running. */
  async function otherHolder(): Promise<ReturnType<typeof spawn>> {
    const program = `import { nodeFiles } from ${JSON.stringify(join(process.cwd(), 'dist/platform/host/disk/index.js'))}
      const files = nodeFiles(${JSON.stringify(root)})
      await files.lock('.').then(() => console.log('held'), (error) => console.log(error.code))
      setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    children.push(child)
    const [said] = await once(child.stdout!, 'data')
    expect(String(said).trim()).toBe('held')
    return child
  }

  test('cannot be locked while another process holds it, and can once that was killed', async () => {
    const child = await otherHolder()
    await expect(files.lock('.')).rejects.toMatchObject({
      code: 'FILE_LOCKED',
      message: expect.stringContaining(`process ${child.pid}`),
    })
    child.kill('SIGKILL')
    await once(child, 'exit')
    const lock = await files.lock('.')
    await lock.release()
    expect(readdirSync(root), 'old lock files are deleted').toHaveLength(1)
  })

  test('is locked by only one of several contenders that find its owner dead at the same time', async () => {
    writeClaim('lock.7', { ...(await ownClaim()), pid: 999_999_999 })
    const others = Array.from({ length: 4 }, () => nodeFiles(root))
    const claims = await Promise.allSettled([files, ...others].map((each) => each.lock('.')))
    expect(claims.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
    for (const claim of claims)
      if (claim.status === 'rejected') expect(claim.reason).toMatchObject({ code: 'FILE_LOCKED' })
    await Promise.all(others.map((each) => each.close()))
  })

  test('is reported as locked if its lock file disappears while it is read', async () => {
    symlinkSync('nowhere', join(root, 'lock.7'))
    await expect(files.lock('.')).rejects.toMatchObject({ code: 'FILE_LOCKED' })
  })

  /** The contents of this process's lock file. */
  async function ownClaim(): Promise<Record<string, unknown>> {
    const lock = await files.lock('.')
    const claim = JSON.parse(readFileSync(claimPath(), 'utf8'))
    await lock.release()
    return claim
  }

  function claimPath(): string {
    return join(root, readdirSync(root).find((name) => /^lock\.\d+$/.test(name))!)
  }

  /** As if its holder were in another container. */
  function moveClaim(change: Record<string, unknown> = {}): void {
    const claim = JSON.parse(readFileSync(claimPath(), 'utf8'))
    writeClaim(basename(claimPath()), { ...claim, namespace: 'a container', ...change })
  }

  function writeClaim(name: string, claim: Record<string, unknown>): void {
    // Atomically, like a real owner, so that a concurrent reader finds a whole lock file.
    const complete = join(root, 'complete')
    writeFileSync(complete, JSON.stringify(claim))
    renameSync(complete, join(root, name))
  }

  test('is locked despite the lock file of a process with the same id and another start time', async () => {
    const claim = await ownClaim()
    writeClaim('lock.7', claim)
    await expect(files.lock('.')).rejects.toMatchObject({ code: 'FILE_LOCKED' })

    // Only Linux reports start times. Elsewhere the takeover follows the grace period.
    writeClaim('lock.7', { ...claim, start: '1' })
    const lock = await files.lock('.')
    expect(basename(claimPath())).toBe('lock.8')
    await lock.release()
  })

  test('is taken over from an owner on another machine after a grace period without heartbeats', async () => {
    writeClaim('lock.7', {
      ...(await ownClaim()),
      boot: 'another',
      namespace: 'a container',
      machine: 'another',
    })
    const startedMs = performance.now()
    await (await files.lock('.')).release()
    expect(performance.now() - startedMs).toBeGreaterThan(0.9 * LOCK_GRACE_MS)
  })

  describe.runIf(process.platform === 'linux')('whose holder is in another container of this machine', () => {
    test('is taken over at once when the holder was killed', async () => {
      const child = await otherHolder()
      child.kill('SIGKILL')
      await once(child, 'exit')
      moveClaim()
      const run = vi.spyOn(DiskThread.prototype, 'run')
      onTestFinished(() => run.mockRestore())
      const lock = await files.lock('.')
      const attempts = run.mock.calls.filter(([operation]) => operation === 'lock')
      expect(attempts, 'one finds the claim and one replaces it, with no polling in between').toHaveLength(2)
      await lock.release()
      expect(readdirSync(root), 'the files of the dead owner are deleted').toHaveLength(1)
    })

    test('is never taken over while the holder exists, even if it is frozen', async () => {
      const child = await otherHolder()
      child.kill('SIGSTOP')
      moveClaim()
      await expect(files.lock('.')).rejects.toMatchObject({
        code: 'FILE_LOCKED',
        message: expect.stringContaining(`process ${child.pid}`),
      })
    })

    test('is not taken over at once through another mount, where the liveness socket refuses although the holder may live', async () => {
      const child = await otherHolder()
      child.kill('SIGKILL')
      await once(child, 'exit')
      moveClaim({ device: '1' })
      const startedMs = performance.now()
      await (await files.lock('.')).release()
      expect(performance.now() - startedMs).toBeGreaterThan(0.9 * LOCK_GRACE_MS)
    })

    test('is locked although its path is too long for a socket', async () => {
      const deep = 'd'.repeat(120)
      await files.makeFolder(deep)
      const lock = await files.lock(deep)
      expect(readdirSync(join(root, deep)).filter((name) => name.endsWith('.alive'))).toHaveLength(1)
      await lock.release()
    })
  })

  test('is not taken over from an owner in another container that sends heartbeats, even with the same process id', async () => {
    const claim: Record<string, unknown> = {
      ...(await ownClaim()),
      namespace: 'another container',
      start: '1',
    }
    writeClaim('lock.7', claim)
    let beat = 1
    const beating = setInterval(() => writeClaim('lock.7', { ...claim, beat: beat++ }), 200)
    await expect(files.lock('.')).rejects.toMatchObject({
      code: 'FILE_LOCKED',
      message: expect.stringContaining(`process ${process.pid}`),
    })
    clearInterval(beating)
  })

  test('that is locked gets a heartbeat in its lock file every second', async () => {
    const lock = await files.lock('.')
    const path = claimPath()
    const first = readFileSync(path, 'utf8')
    await expect.poll(() => readFileSync(path, 'utf8')).not.toBe(first)
    expect(JSON.parse(readFileSync(path, 'utf8'))).toMatchObject({ pid: process.pid })
    await lock.release()
  })

  test('refuses durable writes of an owner whose lock was taken over', async () => {
    await files.lock('.')
    const file = await files.open('data', 'create')
    await file.writeDurably(0, bytes('mine'))
    writeClaim(`lock.${Number(extname(claimPath()).slice(1)) + 1}`, {})
    const write = (): Promise<unknown> => file.writeDurably(0, bytes('mine')).catch((error) => error.code)
    await expect.poll(write).toMatch(/^FILE_/)
    expect(await write()).toMatch(/^FILE_/)
  })

  test('refuses renames, removals and new files of an owner whose lock was taken over', async () => {
    await files.lock('.')
    const file = await files.open('data', 'create')
    await file.close()
    writeClaim(`lock.${Number(extname(claimPath()).slice(1)) + 1}`, {})
    const rename = (): Promise<unknown> =>
      files.rename('data', 'data').then(
        () => 'renamed',
        (error) => error.code,
      )
    await expect.poll(rename).toMatch(/^FILE_/)
    await expect(files.remove('data')).rejects.toMatchObject({ code: expect.stringMatching(/^FILE_/) })
    await expect(files.open('more', 'create')).rejects.toMatchObject({
      code: expect.stringMatching(/^FILE_/),
    })
    expect(readdirSync(root)).toContain('data')
  })

  test('is written to in the calling thread while that may block, and only while the lock is held', async () => {
    let mayWait = true
    const own = nodeFiles(join(root, 'own'), { mayWait: () => mayWait })
    onTestFinished(() => own.close())
    await own.makeFolder('.')
    await own.lock('.')
    const file = await own.open('data', 'create')
    const written = file.writeDurably(0, bytes('here'))
    expect(readFileSync(join(root, 'own', 'data'), 'utf8'), 'before the event loop has run').toBe('here')
    await written
    const [claim] = readdirSync(join(root, 'own')).filter((name) => /^lock\.\d+$/.test(name))
    writeFileSync(join(root, 'own', `lock.${Number(extname(claim!).slice(1)) + 1}`), '{}')
    const write = (): Promise<unknown> => file.writeDurably(0, bytes('mine')).catch((error) => error.code)
    await expect.poll(write, { timeout: 10_000 }).toMatch(/^FILE_/)
    mayWait = false
    expect(await write()).toMatch(/^FILE_/)
  })

  test.each(['open', 'closed'])(
    'is still written to when another directory, which is %s, has lost its lock',
    async (state) => {
      const [lost, kept] = ['lost', 'kept'].map((name) =>
        nodeFiles(join(root, name), { mayWait: () => true }),
      )
      for (const own of [lost!, kept!]) {
        onTestFinished(() => own.close())
        await own.makeFolder('.')
        await own.lock('.')
      }
      const file = await kept!.open('data', 'create')
      if (state === 'closed') await lost!.close()
      writeFileSync(join(root, 'lost', 'lock.2'), '{}')
      // A write verifies the lock only if the last heartbeat of its thread is old.
      const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + LOCK_GRACE_MS)
      const written = file.writeDurably(0, bytes('mine'))
      now.mockRestore()
      await written
      expect(readFileSync(join(root, 'kept', 'data'), 'utf8')).toBe('mine')
    },
  )

  test('that cannot be reached is reported with what the system said', async () => {
    writeFileSync(join(root, 'file'), '')
    const error = await files.open('file/below', 'create').catch((reason: unknown) => reason)
    expect(error).toMatchObject({ code: 'FILE_FAILED', cause: { code: 'ENOTDIR' } })
  })

  test('answers nothing more once it is closed, and closing twice is fine', async () => {
    const file = await files.open('a', 'create')
    await files.close()
    await files.close()
    await expect(file.write(0, bytes('x'))).rejects.toMatchObject({ code: 'FILE_CLOSED' })
    await expect(files.list('.')).rejects.toMatchObject({ code: 'FILE_CLOSED' })
  })

  test('does not keep a process alive that is done with it', async () => {
    const program = `import { nodeFiles } from ${JSON.stringify(join(process.cwd(), 'dist/platform/host/disk/index.js'))}
      const files = nodeFiles(${JSON.stringify(root)})
      console.log((await files.list('.')).length)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', program])
    const [code] = await once(child, 'exit')
    expect(code).toBe(0)
  })
})

test.for(['read', 'write'] as const)(
  'the event loop runs between one %s and the next, however fast the disk is',
  async (what) => {
    await using files = nodeFiles(root)
    const file = await files.open('long', 'create')
    const turns: boolean[] = []
    for (let at = 0; at < 20; at++) {
      let hadTurn = false
      setImmediate(() => {
        hadTurn = true
      })
      const done = what === 'read' ? file.read(0, 1) : file.write(0, new Uint8Array(1))
      // This thread is busy until the other one has answered, and gone on to the next request.
      const after = files.makeFolder(`${at}`)
      while (!readdirSync(root).includes(`${at}`));
      await done
      turns.push(hadTurn)
      await after
    }
    await file.close()
    expect(turns).not.toContain(false)
  },
)
