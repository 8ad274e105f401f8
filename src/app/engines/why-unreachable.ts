import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { causesOf } from '../../platform/host/index.ts'

/** Describes a failure to connect: the error, its root cause, and advice if no fenbu server is listening. */
export function whyUnreachable(url: string, failure: unknown): string {
  const chain = causesOf(failure)
  const messages = chain.filter((cause) => isFenbuError(cause)).map(({ message }) => message)
  const [first = shownError(failure), root] = [messages[0], messages.at(-1)]
  const what = root === undefined || first.includes(root) ? first : `${first}: ${root}`
  const refused = chain.some(({ code }) => code === 'ECONNREFUSED')
  return refused && /^fenbu:/i.test(url) ? `${what}. ${START_SERVER_ADVICE}` : what
}

const START_SERVER_ADVICE =
  "Start one with `npx fenbu server`, or connect to 'embedded:' to run one inside this process"
