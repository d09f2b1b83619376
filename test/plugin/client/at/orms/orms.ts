// Each ORM, set up with the code that docs/guides/node/orms.md shows, and its ways to insert rows.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import mysql from 'mysql2'
import pg from 'pg'
import type { Dialect } from '../../../../../plugin/client/databases/database.ts'
import { blocksOf } from '../../../../docs/markdown.ts'
import { install, installPrisma } from '../../libraries/install.ts'

const PAGE = readFileSync(new URL('../../../../../docs/guides/node/orms.md', import.meta.url), 'utf8')

export interface Orm {
  readonly db: any
  /** Returns the query without awaiting it. @param db the ORM, or one of its transactions */
  insert(db: any, id: number): PromiseLike<unknown>
  /** Both name the row by its key. */
  has?(db: any, id: number): PromiseLike<unknown>
  remove?(db: any, id: number): PromiseLike<unknown>
  transaction(work: (db: any) => Promise<unknown>): Promise<unknown>
  /** Begins a transaction that the caller ends. */
  begin?(): Promise<{ db: any; commit(): Promise<unknown>; rollback(): Promise<unknown> }>
  /** A transaction of queries that were made beforehand. */
  batch?(queries: unknown[]): Promise<unknown>
}

/** Evaluates the cell of the page's table with these variables. */
export function asDocumented(name: string, dialect: Dialect, variables: object): any {
  const row = PAGE.split('\n').find((line) => line.startsWith(`| ${name} `))!
  const code = /`(.*)`/.exec(row.split('|')[dialect === 'postgres' ? 2 : 3]!)![1]
  return new Function('variables', `${blocksOf('docs/guides/node/orms.md', 'ts')[0]}\nwith (variables) return ${code}`)(
    {
      pg,
      mysql,
      promisify,
      ...variables
    }
  )
}

const byHand = (db: any) => ({ db, commit: () => db.commit(), rollback: () => db.rollback() })

/** As the ORM's manual shows it. Drizzle and Prisma only have the form with a callback. */
export async function manualTransaction(orm: Orm, work: (db: any) => Promise<unknown>): Promise<unknown> {
  if (!orm.begin) return orm.transaction(work)
  const { db, commit, rollback } = await orm.begin()
  try {
    await work(db)
    await commit()
    return 'committed'
  } catch (error) {
    await rollback()
    throw error
  }
}

export const requireIn = (folder: string) => createRequire(join(folder, 'package.json'))

/** @param pool one of `pg`, or one of `mysql2` with callbacks */
export const ORMS: Record<string, (pool: unknown, dialect: Dialect, seata?: unknown) => Promise<Orm>> = {
  async Drizzle(pool, dialect) {
    const require = requireIn(await install('drizzle-orm'))
    const [driver, core] = dialect === 'postgres' ? ['node-postgres', 'pg-core'] : ['mysql2', 'mysql-core']
    const { pgTable, mysqlTable, integer, int } = require(`drizzle-orm/${core}`)
    const entry = (pgTable ?? mysqlTable)('entry', { id: (integer ?? int)() })
    const db = asDocumented('Drizzle', dialect, { ...require(`drizzle-orm/${driver}`), pool })
    return { db, insert: (db, id) => db.insert(entry).values({ id }), transaction: (work) => db.transaction(work) }
  },

  async Kysely(pool, dialect) {
    const db = asDocumented('Kysely', dialect, { ...requireIn(await install('kysely'))('kysely'), pool })
    return {
      db,
      insert: (db, id) => db.insertInto('entry').values({ id }).execute(),
      async begin() {
        const one = await db.startTransaction().execute()
        return { db: one, commit: () => one.commit().execute(), rollback: () => one.rollback().execute() }
      },
      transaction: (work) => db.transaction().setIsolationLevel('read committed').execute(work)
    }
  },

  async Knex(pool, dialect) {
    const db = asDocumented('Knex', dialect, { knex: requireIn(await install('knex'))('knex'), pool })
    return {
      db,
      insert: (db, id) => db('entry').insert({ id }),
      has: (db, id) => db('entry').where({ id }).first(),
      remove: (db, id) => db('entry').where({ id }).delete(),
      begin: () => db.transaction().then(byHand),
      transaction: (work) => db.transaction(work, { isolationLevel: 'read committed' })
    }
  },

  async TypeORM(pool, dialect) {
    const { DataSource, EntitySchema } = requireIn(await install('typeorm'))('typeorm')
    const entities = [new EntitySchema({ name: 'entry', columns: { id: { type: 'int', primary: true } } })]
    const source = asDocumented('TypeORM', dialect, { DataSource, pool }).setOptions({ entities, database: 'any' })
    await source.initialize()
    return {
      db: source.manager,
      // `save` reads first, and has a transaction of its own.
      insert: (db, id) => db[id % 2 ? 'save' : 'insert']('entry', { id }),
      has: (db, id) => db.findOneBy('entry', { id }),
      remove: (db, id) => db.delete('entry', id),
      async begin() {
        const runner = source.createQueryRunner()
        await runner.startTransaction()
        const release = () => runner.release()
        return {
          db: runner.manager,
          commit: () => runner.commitTransaction().then(release),
          rollback: () => runner.rollbackTransaction().finally(release)
        }
      },
      transaction: (work) => source.transaction('READ COMMITTED', work)
    }
  },

  async NestJS(pool, dialect) {
    const require = requireIn(
      await install('@nestjs/common', '@nestjs/core', '@nestjs/typeorm', 'typeorm', 'reflect-metadata', 'rxjs')
    )
    const { DataSource, EntitySchema } = require('typeorm')
    const entities = [new EntitySchema({ name: 'entry', columns: { id: { type: 'int', primary: true } } })]
    const module = asDocumented('NestJS', dialect, { ...require('@nestjs/typeorm'), entities, database: 'any', pool })
    const source = (
      await require('@nestjs/core').NestFactory.createApplicationContext(module, { logger: false, abortOnError: false })
    ).get(DataSource)
    return {
      db: source.manager,
      insert: (db, id) => db.insert('entry', { id }),
      transaction: (work) => source.transaction(work)
    }
  },

  async MikroORM(pool, dialect) {
    const require = requireIn(await install('@mikro-orm/core', '@mikro-orm/postgresql', '@mikro-orm/mysql'))
    const { MikroORM, EntitySchema } = require(`@mikro-orm/${dialect === 'mysql' ? 'mysql' : 'postgresql'}`)
    const entry = new EntitySchema({
      name: 'entry',
      properties: { id: { type: 'integer', primary: true, autoincrement: false } }
    })
    const { em } = await asDocumented('MikroORM', dialect, {
      ...require('kysely'),
      MikroORM,
      entities: [entry],
      dbName: 'any',
      pool
    })
    return {
      db: em.fork(),
      insert: (db, id) => db.insert(entry, { id }),
      begin: (fork = em.fork()) => fork.begin().then(() => byHand(fork)),
      transaction: (work) => em.fork().transactional(work)
    }
  },

  async Sequelize(pool, dialect) {
    const { Sequelize, DataTypes } = requireIn(await install('sequelize'))('sequelize')
    const sequelize = asDocumented('Sequelize', dialect, { Sequelize, pool })
    sequelize.options.logging = false
    const entry = sequelize.define(
      'entry',
      { id: { type: DataTypes.INTEGER, primaryKey: true } },
      { timestamps: false, freezeTableName: true }
    )
    return {
      db: undefined,
      insert: (transaction, id) => entry.create({ id }, { transaction }),
      has: (transaction, id) => entry.findByPk(id, { transaction }),
      remove: (transaction, id) => entry.destroy({ where: { id }, transaction }),
      begin: () => sequelize.transaction().then(byHand),
      transaction: (work) => sequelize.transaction(work)
    }
  },

  async Prisma(pool, dialect, seata) {
    const require = requireIn(await installPrisma())
    const db = asDocumented('Prisma', dialect, {
      ...require('./generated'),
      ...require('@prisma/adapter-pg'),
      pool,
      app: { seata }
    })
    const patience = { maxWait: 600_000, timeout: 600_000 }
    return {
      db,
      insert: (db, id) => db.entry.create({ data: { id } }),
      has: (db, id) => db.entry.findUnique({ where: { id } }),
      remove: (db, id) => db.entry.delete({ where: { id } }),
      transaction: (work) => db.$transaction(work, patience),
      batch: (queries) => db.$transaction(queries, patience)
    }
  }
}
