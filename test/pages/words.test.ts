import { readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'

type Words = Readonly<Record<string, unknown>>

describe.each(['examples/shop/page', 'web/lab/page'])('%s', async (folder) => {
  const { WORDS } = (await import(pathToFileURL(resolve(folder, 'dictionary.js')).href)) as {
    readonly WORDS: Readonly<Record<string, Words>>
  }
  const english = WORDS['en'] ?? {}
  const chinese = WORDS['zh-CN'] ?? {}

  test('has the same keys in English and in Chinese', () => {
    expect(shapeOf(chinese)).toEqual(shapeOf(english))
  })

  test('defines every key that the page uses', () => {
    const texts = readdirSync(folder)
      .filter((name) => /\.(js|html)$/.test(name) && name !== 'dictionary.js')
      .map((name) => readFileSync(`${folder}/${name}`, 'utf8'))
    const used = texts.flatMap((text) => [
      ...[...text.matchAll(/words\(\)\.(\w+)/g)].map((match) => match[1]),
      ...[...text.matchAll(/data-(?:word|name)="(\w+)"/g)].map((match) => match[1]),
    ])
    expect(used.filter((word) => word !== undefined && !(word in english))).toEqual([])
  })

  test('has the same English text in its HTML and its dictionary', () => {
    const html = readFileSync(`${folder}/index.html`, 'utf8')
    const written = [...html.matchAll(/data-word="(\w+)"[^>]*>([^<]*)</g)].map((match) => [
      match[1],
      match[2],
    ])
    expect(written.length).toBeGreaterThan(8)
    expect(written).toEqual(written.map(([word]) => [word, english[word ?? '']]))
  })
})

/** Returns the keys, with the number of parameters of each template. */
function shapeOf(words: Words): object {
  return Object.fromEntries(
    Object.entries(words).map(([key, value]) => [
      key,
      typeof value === 'function'
        ? value.length
        : typeof value === 'object' && value !== null
          ? shapeOf(value as Words)
          : typeof value,
    ]),
  )
}
