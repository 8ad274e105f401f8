import type { SnapshotCursor, SnapshotLoader } from '../../../src/protocols/consensus/index.ts'

const CHUNK_BYTES = 1000

/** A machine's snapshot as an immutable list of chunks. */
export function chunksOf(machine: { snapshot(): SnapshotCursor }): readonly Uint8Array[] {
  const cursor = machine.snapshot()
  const chunks: Uint8Array[] = []
  for (let chunk = cursor.next(CHUNK_BYTES); chunk; chunk = cursor.next(CHUNK_BYTES))
    chunks.push(chunk.slice())
  cursor.close()
  return chunks
}

export function restoreFrom(machine: { restore(): SnapshotLoader }, chunks: readonly Uint8Array[]): void {
  const loader = machine.restore()
  for (const chunk of chunks) loader.add(chunk)
  loader.finish()
}
