import type { HessianNode, HessianValue } from '../hessian/value.ts'

/** A JDK class that maps to a scalar. Both directions return undefined for a value of the wrong form. */
export interface ValueClass {
  /** The class name on the wire, where it differs from the declared one. */
  readonly wire?: string
  /** For error messages. */
  readonly expected: string
  read(object: HessianNode): unknown
  write(value: unknown): HessianValue | undefined
}

export function validDate(value: unknown): Date | undefined {
  return value instanceof Date && !Number.isNaN(value.getTime()) ? value : undefined
}

export function isInt(value: unknown): value is number {
  return typeof value === 'number'
}
