import { readdirSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { HttpError, type Reply } from '../gateway/http-endpoint.ts'

const FOLDER = new URL('../../page/', import.meta.url)

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** The page loads nothing from other origins. */
const HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-cache',
}

/** The files of the page, read once: no path of a request ever reaches the disk. */
export class PageFiles {
  readonly #files: ReadonlyMap<string, { readonly type: string; readonly bytes: Buffer }>

  constructor() {
    const names = readdirSync(fileURLToPath(FOLDER)).filter((name) => extname(name) in TYPES)
    this.#files = new Map(
      names.map((name) => [
        name,
        { type: TYPES[extname(name)] ?? '', bytes: readFileSync(new URL(name, FOLDER)) },
      ]),
    )
  }

  file(name: string): Reply {
    const file = this.#files.get(name)
    if (!file) throw new HttpError(404, 'HTTP_NOT_FOUND', `there is no page file ${JSON.stringify(name)}`)
    return { status: 200, body: file.bytes, headers: { ...HEADERS, 'content-type': file.type } }
  }

  /** The page in the language that the browser asks for. */
  index(acceptLanguage: string | undefined): Reply {
    const { body, headers, status } = this.file('index.html')
    const html = String(body).replace('<html lang="en">', `<html lang="${languageOf(acceptLanguage)}">`)
    return { status, body: Buffer.from(html), headers: { ...headers, vary: 'accept-language' } }
  }
}

/** Chooses the page's language from `Accept-Language`, by quality and then by order. */
function languageOf(acceptLanguage: string = ''): 'en' | 'zh-CN' {
  const wishes = acceptLanguage
    .slice(0, 500)
    .split(',')
    .map((wish) => {
      const [tag = '', ...parameters] = wish.trim().toLowerCase().split(';')
      const quality = parameters.map((text) => /^\s*q=([\d.]+)\s*$/.exec(text)?.[1]).find(Boolean)
      return { language: tag.split('-')[0], quality: Number(quality ?? 1) }
    })
  const known = wishes.filter(
    ({ language, quality }) => quality > 0 && (language === 'en' || language === 'zh'),
  )
  const [best] = known.sort((a, b) => b.quality - a.quality)
  return best?.language === 'zh' ? 'zh-CN' : 'en'
}
