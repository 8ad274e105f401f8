import type { Priority } from '../../../governance/index.ts'
import { isFenbuError } from '../../../platform/base/index.ts'
import { encodeMetadata, type Metadata, NO_METADATA, PRIORITY_KEY } from '../../core/index.ts'
import type { ResolvedCallOptions } from '../options.ts'

/** The metadata of one call. */
export interface SentMetadata {
  readonly metadata: Metadata
  /** Undefined until it is encoded. */
  readonly metadataBytes: Uint8Array | undefined
}

export interface EncodedMetadata extends SentMetadata {
  readonly metadataBytes: Uint8Array
}

/**
 * Merges the inherited metadata with the caller's, which takes precedence. Most calls inherit nothing and reuse the
 * encoded metadata of their options.
 */
export function callMetadata(
  options: ResolvedCallOptions,
  inherited: Metadata,
  priority: Priority | undefined,
): SentMetadata {
  if (inherited === NO_METADATA && priority === undefined) return options
  const own = priority === undefined ? options.metadata : { [PRIORITY_KEY]: priority, ...options.metadata }
  return { metadata: { ...inherited, ...own }, metadataBytes: undefined }
}

/**
 * Encodes the metadata with the trace context `carried`, or without it if both exceed the limits. Throws
 * `RPC_METADATA_INVALID` if the metadata alone does.
 */
export function encodeSent(sent: SentMetadata, carried: Metadata = NO_METADATA): EncodedMetadata {
  if (carried !== NO_METADATA)
    try {
      return encoded({ ...sent.metadata, ...carried })
    } catch (error) {
      if (!isFenbuError(error, 'RPC_METADATA_INVALID')) throw error
    }
  return isEncoded(sent) ? sent : encoded(sent.metadata)
}

function isEncoded(sent: SentMetadata): sent is EncodedMetadata {
  return sent.metadataBytes !== undefined
}

function encoded(metadata: Metadata): EncodedMetadata {
  return { metadata, metadataBytes: encodeMetadata(metadata) }
}
