// The ORMs that have version columns, each with its own way of optimistic locking.
import type { Dialect } from '../../../../../plugin/client/databases/database.ts'
import { install } from '../../libraries/install.ts'
import { asDocumented, requireIn } from './orms.ts'

/** Reads the wallet, and resolves with a function that adds to what was read. That rejects if the read is stale. */
type Read = () => Promise<(amount: number) => Promise<unknown>>

export const WALLETS: Record<string, (pool: unknown, dialect: Dialect) => Promise<Read>> = {
  async Sequelize(pool, dialect) {
    const { Sequelize, DataTypes } = requireIn(await install('sequelize'))('sequelize')
    const sequelize = asDocumented('Sequelize', dialect, { Sequelize, pool })
    sequelize.options.logging = false
    const wallets = sequelize.define(
      'wallet',
      { balance: DataTypes.INTEGER },
      { version: true, timestamps: false, freezeTableName: true }
    )
    return async () => {
      const wallet = await wallets.findByPk(1)
      return (amount) => wallet.update({ balance: wallet.balance + amount })
    }
  },
  async TypeORM(pool, dialect) {
    const { DataSource, EntitySchema } = requireIn(await install('typeorm'))('typeorm')
    const columns = {
      id: { type: 'int', primary: true },
      balance: { type: 'int' },
      version: { type: 'int', version: true }
    }
    const entities = [new EntitySchema({ name: 'wallet', columns })]
    const { manager } = await asDocumented('TypeORM', dialect, { DataSource, pool })
      .setOptions({ entities, database: 'any' })
      .initialize()
    return async () => {
      const { id, balance, version } = await manager.findOneBy('wallet', { id: 1 })
      return async (amount) => {
        await manager.findOne('wallet', { where: { id }, lock: { mode: 'optimistic', version } })
        await manager.save('wallet', { id, balance: balance + amount })
      }
    }
  },
  async MikroORM(pool, dialect) {
    const require = requireIn(await install('@mikro-orm/core', '@mikro-orm/postgresql', '@mikro-orm/mysql'))
    const { MikroORM, EntitySchema } = require(`@mikro-orm/${dialect === 'mysql' ? 'mysql' : 'postgresql'}`)
    const type = 'integer'
    const schema = new EntitySchema({
      name: 'wallet',
      properties: { id: { type, primary: true }, balance: { type }, version: { type, version: true } }
    })
    const orm = await asDocumented('MikroORM', dialect, {
      ...require('kysely'),
      MikroORM,
      entities: [schema],
      dbName: 'any',
      pool
    })
    return async () => {
      const em = orm.em.fork()
      const wallet = await em.findOne(schema, 1)
      return (amount) => {
        wallet.balance += amount
        return em.flush()
      }
    }
  }
}
