// For the options of an RPC call. This file does not load the context of steps.

/** Metadata key that propagates a step. */
export const STEP_KEY = 'fenbu-step'

/** The argument of a workflow's step also serves as the options of a call. Returns its members that are no options. */
export function ignoredMembers(
  options: { readonly metadata?: Readonly<Record<string, unknown>> | undefined } | undefined,
): readonly string[] {
  const isOfStep =
    options?.metadata?.[STEP_KEY] !== undefined || Object.hasOwn(Object(options), 'lastProgress')
  return isOfStep ? ['progress', 'lastProgress', 'toJSON'] : []
}
