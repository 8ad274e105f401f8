import type { Mutant } from './mutant.ts'

export const DUBBO_MUTANTS: readonly Mutant[] = [
  {
    id: 'dubbo provider accepts any token',
    file: 'src/dubbo/token.ts',
    find: ' || !timingSafeEqual(digest(sent), digest(expected))',
    replace: '',
    why: 'A caller that bypasses the registry would be served.',
    tests: ['test/dubbo/settings.long.test.ts'],
    title: 'checked before the body',
  },
  {
    id: 'dubbo consumer shows the token in errors',
    file: 'src/dubbo/token.ts',
    find: 'text.replaceAll(token, HIDDEN)',
    replace: 'text',
    why: "Java quotes the token, which would reach the caller's logs.",
    tests: ['test/dubbo/settings.long.test.ts'],
    title: 'appears neither in errors',
  },
  {
    id: 'dubbo consumer ignores a forced tag',
    file: 'src/dubbo/tags.ts',
    find: "?.toLowerCase() === 'true'",
    replace: " === ''",
    why: 'A call that must stay in its lane would reach the main one.',
    tests: ['test/dubbo/settings.long.test.ts'],
    title: 'that is forced',
  },
  {
    id: 'dubbo consumer sends a request above the payload limit',
    file: 'src/dubbo/consumer/classic-link.ts',
    find: 'target.payloadBytesMax > 0',
    replace: 'false',
    why: 'Java would fail the other calls of the connection.',
    tests: ['test/dubbo/transport.long.test.ts'],
    title: 'fails only the dubbo',
  },
]
