import type { PageContent } from './page-content.ts'

/**
 * Smaller messages are copied. A shared message needs a page in each queue, and a page uses memory even while it is on
 * disk.
 */
export const SHARED_BYTES_MIN: number = 32 * 1024

/** Passed to each queue that a message reaches. The first queue stores the content here, and the others reuse it. */
export interface Sharing {
  content?: PageContent
}

/**
 * Returns a `Sharing` if a message of this size should be shared, or undefined if each queue should copy it. The queues
 * must be all logged or all transient.
 */
export function sharingFor(bytes: number, queues: number): Sharing | undefined {
  return queues > 1 && bytes >= SHARED_BYTES_MIN ? {} : undefined
}
