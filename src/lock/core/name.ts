import { invalidOption } from '../../base/index.ts'

const NAME_LENGTH_MAX = 200
/** Zero bytes and halves of characters: no engine keeps them all. */
const UNSTORABLE = /\0|\p{Surrogate}/u

/** Any text that a person may choose, up to a length that every engine can keep. */
export function checkName(what: string, name: unknown): string {
  if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX || UNSTORABLE.test(name))
    throw invalidOption(what, 'name', name, `a text of 1 to ${NAME_LENGTH_MAX} characters`)
  return name
}
