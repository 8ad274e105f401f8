/** Ways to pass the same URL. */
export const SPELLINGS: readonly (readonly [how: string, spell: (url: string) => string | URL])[] = [
  [
    'with an upper-case scheme and surrounding space',
    (url) => ` ${url.replace(/^\w+/, (scheme) => scheme.toUpperCase())}\n`,
  ],
  ['as an object', (url) => new URL(url)],
]
