import { invalidOption } from '../../platform/base/index.ts'

const NAME_LENGTH_MAX = 200
/** NUL and lone surrogates, which some engines cannot store. */
const UNSTORABLE = /\0|\p{Surrogate}/u

/** Checks a lock name: any text that every engine can store. */
export function checkName(what: string, name: unknown): string {
  if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX || UNSTORABLE.test(name))
    throw invalidOption(what, 'name', name, `a text of 1 to ${NAME_LENGTH_MAX} characters`)
  return name
}
