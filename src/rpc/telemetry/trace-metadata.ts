import { findOpenTelemetry } from '../../platform/telemetry/internal.ts'
import type { Metadata } from '../core/index.ts'

/** Reads trace context from the metadata of a call. */
export const METADATA_GETTER = {
  get: (metadata: Metadata, key: string): string | undefined => metadata[key],
  keys: (metadata: Metadata): string[] => Object.keys(metadata),
}

/** Returns the metadata keys of the registered OpenTelemetry propagator, such as `b3`. Empty without one. */
export function traceKeys(): readonly string[] {
  try {
    return findOpenTelemetry()?.api.propagation.fields() ?? []
  } catch {
    // A propagator is application code, and must not keep a service from being provided.
    return []
  }
}
