import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { posix } from 'node:path'
import {
  asHomePage,
  errorsAsSections,
  escapeBrackets,
  linkImages,
  listing,
  rewriteTargets,
  withoutLanguageLink,
} from './markdown.ts'
import { type Language, originalOf, pageOf, translationOf } from './paths.ts'

const { dirname, extname, join, relative } = posix

/** The address of `npm run lab`, to which the concept pages link. */
const LOCAL_LAB = /^http:\/\/127\.0\.0\.1:4100\/?(?=[?#]|$)/
const IMAGE = /\.(svg|png|jpe?g|gif|webp)$/
const HIGHLIGHTED = ['java', 'js', 'json', 'sh', 'sql', 'ts', 'yaml', 'yml']
const UNTRANSLATED = '::: info 本页暂无中文版，以下为英文原文。\n:::\n\n'

export interface Content {
  /** The Markdown of each page, by its path in the site. */
  readonly pages: ReadonlyMap<string, string>
  /** The images of the pages. They have the same path in the repository and in the site. */
  readonly images: ReadonlySet<string>
}

/**
 * Collects the README, the changelog, the manual and every file that they link to, directly or not. Throws if such a
 * file is missing.
 *
 * Each page exists in both languages, with the English text if it has no translation. Thus the language menu always
 * has a target, and the Chinese search covers the whole manual.
 */
export function collectContent(root: string): Content {
  const manual = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => originalOf(`docs/${name}`))
  const originals = new Set(['README.md', 'CHANGELOG.md', ...manual])
  const chineseIndex = readFileSync(join(root, 'docs/zh-CN/README.md'), 'utf8')
  const pages = new Map<string, string>()
  const images = new Set<string>()
  const deadLinks = new Set<string>()
  const exists = (file: string): boolean => existsSync(join(root, file))

  function follow(target: string, source: string, language: Language): string {
    const directory = dirname(pageOf(source, language))
    if (LOCAL_LAB.test(target)) return target.replace(LOCAL_LAB, relative(directory, 'lab/index.html'))
    if (/^(#|[a-z]+:)/.test(target)) return target

    const [path = '', anchor] = target.split('#')
    const linked = join(dirname(source), decodeURI(path)).replace(/\/$/, '')
    if (linked.startsWith('..') || !exists(linked)) {
      deadLinks.add(`${source}: ${target}`)
      return target
    }
    if (IMAGE.test(linked)) {
      images.add(linked)
      return encodeURI(`/${linked}`)
    }

    const file = exists(join(linked, 'README.md')) ? join(linked, 'README.md') : linked
    originals.add(originalOf(file))
    const page = encodeURI(`/${pageOf(file, languageOfTarget(file, anchor, source, language))}`)
    return anchor && file.endsWith('.md') ? `${page}#${anchor}` : page
  }

  /** A reader stays in the current language, unless the link needs the other one. */
  function languageOfTarget(
    file: string,
    anchor: string | undefined,
    source: string,
    current: Language,
  ): Language {
    if (file !== originalOf(file)) return 'zh-CN'
    // The anchor of an English heading does not exist in the translation.
    if (anchor && exists(translationOf(file))) return 'en'
    return translationOf(file) === source ? 'en' : current
  }

  function convert(source: string, language: Language): string {
    return rewriteTargets(markdownOf(root, source), (target) => follow(target, source, language))
  }

  // The loop also visits the files that `follow` adds.
  for (const original of originals) {
    const translation = translationOf(original)
    const chinese = exists(translation)
      ? convert(translation, 'zh-CN')
      : prefaceOf(original, chineseIndex) + convert(original, 'zh-CN')
    pages.set(pageOf(original, 'en'), convert(original, 'en'))
    pages.set(pageOf(original, 'zh-CN'), chinese)
  }

  if (deadLinks.size > 0) throw new Error(`These links lead to no file:\n${[...deadLinks].join('\n')}`)
  return { pages, images }
}

/** The start of an untranslated page. The page's name in the Chinese index becomes a heading, so that a search finds it. */
function prefaceOf(original: string, chineseIndex: string): string {
  const links = [...chineseIndex.matchAll(/\[([^\]]*\p{Script=Han}[^\]]*)\]\(([^)]+)\)/gu)]
  const name = links.find(([, , target = '']) => join('docs/zh-CN', target) === original)?.[1]
  return name ? `# ${name}\n\n${UNTRANSLATED}` : UNTRANSLATED
}

function markdownOf(root: string, file: string): string {
  const path = join(root, file)
  if (statSync(path).isDirectory()) return listing(`${file}/`, readdirSync(path).join('\n'), 'text')

  const text = readFileSync(path, 'utf8')
  const extension = extname(file).slice(1)
  if (extension !== 'md') return listing(file, text, HIGHLIGHTED.includes(extension) ? extension : 'text')

  return escapeBrackets(linkImages(withoutLanguageLink(rearranged(file, text))))
}

function rearranged(file: string, text: string): string {
  if (file === 'docs/reference/errors.md') return errorsAsSections(text)
  return originalOf(file) === 'README.md' ? asHomePage(text) : text
}
