import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** A fenced block of a page. */
export interface CodeBlock {
  readonly page: string
  readonly line: number
  readonly language: string
  readonly code: string
}

/** Every page of documentation in the repository. */
export function pages(): readonly string[] {
  const roots = ['docs', 'src', 'sim', 'examples', 'test', 'bench']
  const below = roots.flatMap((root) =>
    readdirSync(root, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && entry.name.endsWith('.md'))
      .map((entry) => `${entry.parentPath}/${entry.name}`)
      .filter((path) => !path.includes('node_modules')),
  )
  const top = readdirSync('.').filter((name) => name.endsWith('.md'))
  return [...top, ...below].sort()
}

export function codeBlocks(page: string, text = readFileSync(page, 'utf8')): readonly CodeBlock[] {
  const blocks: CodeBlock[] = []
  const lines = text.split('\n')
  for (let i = 0; i < lines.length; i++) {
    const language = /^```(\w*)/.exec(lines[i] ?? '')?.[1]
    if (language === undefined) continue
    const end = lines.indexOf('```', i + 1)
    if (end === -1) throw new Error(`${page}:${i + 1}: this block has no end`)
    blocks.push({ page, line: i + 1, language, code: lines.slice(i + 1, end).join('\n') })
    i = end
  }
  return blocks
}

/** The documented output of a program: the `text` block that directly follows it in `blocks`. */
export function outputOf(program: CodeBlock, blocks: readonly CodeBlock[]): string | undefined {
  const next = blocks[blocks.indexOf(program) + 1]
  const isBehind =
    next?.page === program.page && next.line === program.line + program.code.split('\n').length + 3
  return isBehind && next.language === 'text' ? `${next.code}\n` : undefined
}

/** A relative link. `file` is the page itself if the link has only an anchor. */
interface Link {
  readonly file: string
  readonly anchor: string | undefined
}

export function links(page: string): readonly Link[] {
  return [...readFileSync(page, 'utf8').matchAll(/\]\(([^)]+)\)/g)]
    .map((match) => match[1] ?? '')
    .filter((target) => !/^\w+:/.test(target))
    .map((target) => {
      const [path, anchor] = target.split('#')
      return { file: path ? join(dirname(page), path) : page, anchor: anchor && decodeURIComponent(anchor) }
    })
}

/** The targets of a page's relative links. */
export function linkedFiles(page: string): readonly string[] {
  return links(page).map((link) => link.file)
}

/** The anchors that GitHub gives a Markdown text: one for each heading, and those of `<a id>` elements. */
export function anchorsOf(markdown: string): ReadonlySet<string> {
  const prose = markdown.replace(/^```[\s\S]*?^```$/gm, '')
  const anchors = new Set<string>()
  for (const [, heading = ''] of prose.matchAll(/^#+ (.*)$/gm)) {
    const slug = heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{M}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-')
    let unique = slug
    for (let repeat = 1; anchors.has(unique); repeat++) unique = `${slug}-${repeat}`
    anchors.add(unique)
  }
  for (const [, id = ''] of prose.matchAll(/<a id="([^"]+)"/g)) anchors.add(id)
  return anchors
}

export function withoutComments(code: string): string {
  return code.replace(/(^|\s+)(\/\/|#).*$/gm, '')
}
