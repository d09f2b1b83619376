// Files and variables, and the order in which Spring Boot ranks their values of one setting. test/java/spring.java.ts checks these with Spring itself.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: they are placeholders of Spring
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const KEY = 'seata.store.file.dir'

export interface Order {
  /** The value of --config, and of `spring.config.location`. Default: application.yml. */
  readonly named?: string
  /** `=x` stands for the setting with the value x. */
  readonly files: Readonly<Record<string, readonly string[]>>
  readonly env?: Readonly<Record<string, string>>
  /** The value that counts comes last. */
  readonly values: string
}

const on = (expression: string) => `---\nspring.config.activate.on-profile: ${expression}`
const variants = (stem: string, ...profiles: string[]) =>
  Object.fromEntries(profiles.map((profile) => [`${stem}-${profile}.yml`, [`=${stem}-${profile}`]]))

export const ORDERS: Readonly<Record<string, Order>> = {
  'a profile from a placeholder': {
    files: {
      'application.yml': ['=main', 'spring.profiles.active: ${STAGE:dev}'],
      ...variants('application', 'dev', 'prod')
    },
    env: { STAGE: 'prod' },
    values: 'main application-prod'
  },
  'the last active profile counts, and the variable replaces those of the file': {
    files: { 'application.yml': ['=main', 'spring.profiles.active: c'], ...variants('application', 'a', 'b', 'c') },
    env: { SPRING_PROFILES_ACTIVE: 'b,a' },
    values: 'main application-b application-a'
  },
  'a later document or file chooses the profiles of an earlier one': {
    named: 'a.yml,b.yml',
    files: {
      'a.yml': ['=a', 'spring.profiles.active: x', on('p'), '=a-doc'],
      'b.yml': ['=b', 'spring.profiles.active: x', '---', 'spring.profiles.active: [p]'],
      ...variants('a', 'p', 'x'),
      ...variants('b', 'p')
    },
    values: 'a a-doc a-p b b-p'
  },
  'included profiles come first, and a group follows its profile': {
    files: {
      'application.yml': ['spring.profiles: { active: "p,q", include: i, group: { p: [g, h], g: n } }'],
      ...variants('application', 'p', 'q', 'i', 'j', 'g', 'h', 'n')
    },
    env: { SPRING_PROFILES_INCLUDE: 'j' },
    values: [...'jipgnhq'].map((profile) => `application-${profile}`).join(' ')
  },
  'the default profile': {
    files: { 'application.yml': ['=main', 'spring.profiles.default: d'], ...variants('application', 'default', 'd') },
    values: 'main application-d'
  },
  'profile expressions and cloud platforms': {
    files: {
      'application.yml': [
        ...['=main', on('"a & b"'), '=both', on('"a & c"'), '=no', on('"!c & (x | b)"'), '=nested'],
        ...[on('"!a"'), '=not', on('[x, a]'), '=list', on('"!(a | x)"'), '=neither'],
        ...['---', 'spring.config.activate.on-cloud-platform: heroku', '=heroku'],
        ...['---', 'spring.config.activate.on-cloud-platform: kubernetes', '=pod']
      ]
    },
    env: { SPRING_PROFILES_ACTIVE: 'a,b', KUBERNETES_SERVICE_HOST: '10.0.0.1', KUBERNETES_SERVICE_PORT: '443' },
    values: 'main both nested list pod'
  },
  'imports follow their document, once, and have files for profiles too': {
    files: {
      'application.yml': ['=main', 'spring.config.import: [a.yml, "optional:none.yml", b.yml]', '---', '=second'],
      'a.yml': ['=a', 'spring.config.import: sub/c.yml'],
      'b.yml': ['=b', 'spring.profiles.active: p'],
      'sub/c.yml': ['=c', 'spring.config.import: ../a.yml'],
      ...variants('application', 'p'),
      ...variants('a', 'p'),
      ...variants('b', 'p'),
      ...variants('none', 'p'),
      'sub/c-p.yml': ['=c-p']
    },
    values: 'main a c a-p b c-p second application-p none-p b-p'
  },
  'imports of a profile, with a placeholder, and without an extension': {
    files: {
      'application.yml': [
        '=main',
        'more: x',
        on('p'),
        'spring.config.import: "${more}[.yaml]"',
        on('q'),
        'spring.config.import: q.yml'
      ],
      'application-p.yml': ['=p', 'spring.config.import: y.yml'],
      ...{ x: ['=x'], 'y.yml': ['=y'], 'q.yml': ['=q'] }
    },
    env: { SPRING_PROFILES_ACTIVE: 'p' },
    values: 'main x p y'
  },
  'a folder, in which properties count more than YAML': {
    named: 'conf/',
    files: Object.fromEntries(
      ['.yml', '.yaml', '.properties', '-p.yml', '-p.properties', '-q.yml'].map((end) => [
        `conf/application${end}`,
        [`=a${end}`]
      ])
    ),
    env: { SPRING_PROFILES_ACTIVE: 'p,q' },
    values: 'a.yaml a.yml a.properties a-p.yml a-p.properties a-q.yml'
  },
  'locations in variables: a star, a group, a tree, and last the variable itself': {
    files: {
      'application.yml': ['=main'],
      ...{ 'more/1/application.yml': ['=1'], 'more/2/application.yml': ['=2'], 'a.yml': ['=a'], 'b.yml': ['=b'] },
      ...{ ...variants('a', 'p', 'q'), ...variants('b', 'p'), 'tree/seata/store.file/dir': ['tree'] }
    },
    env: {
      SPRING_PROFILES_ACTIVE: 'p,q',
      SPRING_CONFIG_ADDITIONALLOCATION: 'file:@/more/*/,file:@/a.yml;file:@/b.yml',
      SPRING_CONFIG_IMPORT: 'configtree:@/tree/',
      SEATA_STORE_FILE_DIR: 'variable'
    },
    values: 'main 1 2 a b a-p b-p a-q tree variable'
  }
}

/** Writes the files into the folder, which replaces `@` in variables. */
export function prepare({ named = 'application.yml', files, env = {} }: Order, folder: string) {
  for (const [name, lines] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), `${lines.map((line) => line.replace(/^=/, `${KEY}: `)).join('\n')}\n`)
  }
  return {
    named: `${named.split(',').map((name) => join(folder, name))}`,
    env: Object.fromEntries(Object.entries(env).map(([name, text]) => [name, text.replaceAll('@', folder)]))
  }
}
