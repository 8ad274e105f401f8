// Replaces a small file in the root of a directory, so that a crash leaves either its old or its new text. It loads no part of the log.
import type { Files } from '../../platform/base/index.ts'

/** Replaces the file atomically and durably. */
export async function replaceFile(files: Files, name: string, text: string): Promise<void> {
  await writePending(files, name, text)
  await commitPending(files, name)
}

export function pendingNameOf(name: string): string {
  return `${name}.new`
}

/** The first half of `replaceFile`: writes the text durably under the pending name. */
export async function writePending(files: Files, name: string, text: string): Promise<void> {
  const pending = pendingNameOf(name)
  if ((await files.list('.')).includes(pending)) await files.remove(pending)

  const file = await files.open(pending, 'create')
  try {
    await file.writeDurably(0, new TextEncoder().encode(text))
  } finally {
    await file.close()
  }
  await files.syncFolder('.')
}

/** The second half of `replaceFile`. */
export async function commitPending(files: Files, name: string): Promise<void> {
  await files.rename(pendingNameOf(name), name)
  await files.syncFolder('.')
}
