import { createHash } from 'node:crypto'

const KEY_CHARS_MAX = 128

/** Replaces a long key by its digest, which bounds the metadata of a call and the memory of a provider's limit. */
export function boundedKey(key: string): string {
  return key.length <= KEY_CHARS_MAX ? key : createHash('sha256').update(key).digest('base64url')
}
