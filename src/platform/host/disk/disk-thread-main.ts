import { isMainThread, parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/index.ts'
import { type DiskOperations, diskOperations, unsyncedOperations } from './disk-operations.ts'
import type { DiskThreadData } from './disk-thread.ts'
import { HeldLocks } from './folder-lock.ts'
import { SharedWriteBuffer } from './shared-write-buffer.ts'

// Entry point of the disk thread (see `disk-thread.ts`). It executes requests one at a time and answers in order. It
// has no event loop, because a wake-up through one takes as long as an fsync.

assert(!isMainThread && parentPort, 'this module is started by DiskThread')
const port = parentPort
const { memory, isDurable } = workerData as DiskThreadData
const shared = new SharedWriteBuffer(memory)
const locks = new HeldLocks()
const operations = isDurable ? diskOperations(locks) : unsyncedOperations(locks)

type Request = readonly [name: keyof DiskOperations, ...given: readonly unknown[]]
type AnyOperation = (...given: readonly unknown[]) => unknown

for (;;) {
  const calls = shared.calls
  const message = receiveMessageOnPort(port) as { readonly message: Request } | undefined
  // Read after the message but executed before it: a write is only put into shared memory when no request is pending.
  const write = shared.take()
  if (write) answer(['writeDurably', write.descriptor, write.offset, write.bytes])
  if (message) answer(message.message)
  // Throws if a lock was lost, which ends the thread.
  const nextBeatMs = locks.renew()
  if (!write && !message) shared.sleep(calls, nextBeatMs)
}

function answer([name, ...given]: Request): void {
  try {
    const result = (operations[name] as AnyOperation)(...given)
    port.postMessage({ result }, result instanceof Uint8Array ? [result.buffer as ArrayBuffer] : [])
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException
    port.postMessage({ failure: { message, code: code ?? 'UNKNOWN' } })
  }
}
