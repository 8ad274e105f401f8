import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { DiskThread } from '../../../src/platform/host/disk/disk-thread.ts'
import { nodeFiles } from '../../../src/platform/host/disk/index.ts'
import { SharedWriteBuffer } from '../../../src/platform/host/disk/shared-write-buffer.ts'

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'fenbu-disk-thread-'))
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(root, { recursive: true })
})

describe('the shared write buffer', () => {
  test('keeps a write that was put before the thread attached and before the first call', () => {
    const caller = new SharedWriteBuffer()
    caller.put(7, 2 ** 40, Uint8Array.of(1, 2, 3))
    const thread = new SharedWriteBuffer(caller.memory)
    caller.call()

    const write = thread.take()
    expect(write).toMatchObject({ descriptor: 7, offset: 2 ** 40 })
    expect([...write.bytes]).toEqual([1, 2, 3])
    expect(thread.take()).toBeUndefined()
  })

  test.each([0, 1 << 20])('holds a write of %i bytes', (length) => {
    const buffer = new SharedWriteBuffer()
    expect(buffer.take()).toBeUndefined()
    expect(SharedWriteBuffer.fits(length)).toBe(true)
    buffer.put(7, 0, new Uint8Array(length))
    expect(buffer.take().bytes.length).toBe(length)
  })

  test.each([0, -1, 2 ** 31 - 1])('does not sleep through a call that follows a count of %i', (count) => {
    const buffer = new SharedWriteBuffer()
    new Int32Array(buffer.memory)[0] = count
    const wait = vi.spyOn(Atomics, 'wait')
    const { calls } = buffer
    buffer.call()
    buffer.sleep(calls, 1)
    expect(calls).toBe(count)
    expect(wait).toHaveLastReturnedWith('not-equal')
  })
})

describe('the disk thread', () => {
  test('matches later answers to their requests after a request could not be sent', async () => {
    const thread = new DiskThread(false)
    onTestFinished(() => thread.close())
    await expect(thread.run('list', () => 'cannot be cloned')).rejects.toThrow('could not be cloned')
    expect(thread.isIdle).toBe(true)
    expect(await thread.run('list', root)).toEqual([])
  })

  test('reports an unknown outcome for a request that it had at its end, and refuses later ones', async () => {
    const thread = new DiskThread(false)
    vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(() => {})
    const pending = thread.run('list', root).catch((error) => error)
    await thread.close()
    expect(await pending).toMatchObject({ code: 'FILE_CLOSED', outcome: 'unknown' })
    await expect(thread.run('list', root)).rejects.toMatchObject({
      code: 'FILE_CLOSED',
      outcome: 'not-executed',
    })
  })

  test('keeps the process alive until it has closed, also if an answer arrives meanwhile', async () => {
    const thread = new DiskThread(false)
    const post = vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(() => {})
    const unref = vi.spyOn(Worker.prototype, 'unref')
    const answered = thread.run('list', root)
    const closed = thread.close()
    post.mock.contexts[0].emit('message', { result: [] })
    await Promise.all([answered, closed])
    expect(unref).not.toHaveBeenCalled()
  })
})

describe('a file', () => {
  test.each(['write', 'writeDurably'])('%s leaves a Buffer to its caller', async (method) => {
    const files = nodeFiles(root)
    onTestFinished(() => files.close())
    const file = await files.open('a', 'create')
    // Too large for the shared write buffer.
    const bytes = Buffer.alloc(2 << 20, 'a')
    await file[method](0, bytes)
    expect(bytes.length).toBe(2 << 20)
    expect(readFileSync(join(root, 'a')).equals(bytes)).toBe(true)
  })

  test('of a closed disk writes nothing to the file that has its descriptor now', async () => {
    const files = nodeFiles(root, { mayWait: () => true })
    const run = vi.spyOn(DiskThread.prototype, 'run')
    const file = await files.open('a', 'create')
    const descriptor = await run.mock.results[0].value
    await files.close()

    // The system hands out the lowest free descriptor.
    const others = []
    onTestFinished(() => others.forEach((other) => void closeSync(other)))
    do others.push(openSync(join(root, 'other'), 'w'))
    while (others.at(-1) < descriptor)

    await expect(file.writeDurably(0, Uint8Array.of(1))).rejects.toMatchObject({ code: 'FILE_CLOSED' })
    expect(fstatSync(others[0]).size).toBe(0)
  })

  test('stays open until the thread of durable writes has ended', async () => {
    const files = nodeFiles(root)
    const run = vi.spyOn(DiskThread.prototype, 'run')
    await files.open('a', 'create')
    const [opener] = run.mock.contexts
    const { close } = DiskThread.prototype
    const events = []
    vi.spyOn(DiskThread.prototype, 'close').mockImplementation(async function () {
      const name = this === opener ? 'opener' : 'writer'
      events.push(`${name} closes`)
      await close.call(this)
      events.push(`${name} ended`)
    })
    await files.close()
    expect(events).toEqual(['writer closes', 'writer ended', 'opener closes', 'opener ended'])
  })
})
