import type { ReplicatedStateMachine } from '../../../src/protocols/consensus/index.ts'

type Snapshotting = Pick<ReplicatedStateMachine<never>, 'snapshot' | 'restore'>

/** Small, so that a snapshot has several chunks. */
const CHUNK_BYTES = 200

export function snapshotOf(machine: Snapshotting): Uint8Array[] {
  const cursor = machine.snapshot()
  const chunks: Uint8Array[] = []
  for (let chunk = cursor.next(CHUNK_BYTES); chunk; chunk = cursor.next(CHUNK_BYTES))
    chunks.push(chunk.slice())
  cursor.close()
  return chunks
}

export function load(machine: Snapshotting, chunks: readonly Uint8Array[]): void {
  const loader = machine.restore()
  for (const chunk of chunks) loader.add(chunk)
  loader.finish()
}
