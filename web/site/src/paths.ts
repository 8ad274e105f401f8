// Maps the files of the repository to the pages of the site.
import { fileURLToPath } from 'node:url'

export type Language = 'en' | 'zh-CN'

export const REPOSITORY: string = fileURLToPath(new URL('../../../', import.meta.url))

/** The generator's input. It is inside this package, because the compiled pages import Vue. */
export const STAGING: string = fileURLToPath(new URL('../.fenbu/pages', import.meta.url))

const TOP_LEVEL_PAGES = new Map([
  ['README.md', 'index.md'],
  ['docs/README.md', 'manual.md'],
  ['ARCHITECTURE.md', 'architecture.md'],
  ['CHANGELOG.md', 'changelog.md'],
  ['CONTRIBUTING.md', 'contributing.md'],
])

/** The English file of a translation; for any other file, the file itself. */
export function originalOf(file: string): string {
  return file.replace(/^docs\/zh-CN\//, 'docs/').replace(/\.zh-CN\.md$/, '.md')
}

/** The path that the translation of an English file has, if it exists. */
export function translationOf(file: string): string {
  if (file.startsWith('docs/')) return file.replace('docs/', 'docs/zh-CN/')
  return `${file.replace(/\.md$/, '')}.zh-CN.md`
}

/** The page that shows a file or its translation, relative to the root of the site. */
export function pageOf(file: string, language: Language): string {
  const original = originalOf(file)
  const prefix = language === 'en' ? '' : `${language}/`
  const topLevel = TOP_LEVEL_PAGES.get(original)
  if (topLevel) return prefix + topLevel

  const path = original.startsWith('docs/') ? original.slice('docs/'.length) : `repository/${original}`
  // VitePress and GitHub Pages leave out names that begin with a dot.
  const visible = path.replaceAll('/.', '/dot-')
  return `${prefix}${visible.replace(/\/README\.md$/, '/index').replace(/\.md$/, '')}.md`
}
