// Sequelize: sync(), associations, a managed transaction and findOrCreate().
'use strict';
const { DataTypes, Op, Sequelize } = require('sequelize');
const { CLIENTS, reportVersion, run } = require('./shop');

const { PGHOST, PGPORT, PGUSER, PGDATABASE } = process.env;
const sequelize = new Sequelize(`postgres://${PGUSER}@${PGHOST}:${PGPORT}/${PGDATABASE}`, {
  logging: false,
  pool: { min: CLIENTS, max: CLIENTS },
  define: { underscored: true },
});
const Product = sequelize.define(
  'product',
  { name: DataTypes.TEXT, category: DataTypes.INTEGER, price: DataTypes.INTEGER },
  { tableName: 'shop_products', timestamps: false });
const Order = sequelize.define(
  'order',
  { customer: DataTypes.INTEGER, reference: { type: DataTypes.TEXT, unique: true } },
  { tableName: 'shop_orders' });
const Tag = sequelize.define(
  'tag', { name: { type: DataTypes.TEXT, unique: true } }, { tableName: 'shop_tags' });
Order.belongsTo(Product);

async function productPage(customer, n) {
  const product = await Product.findByPk(customer + n);
  const related = await Product.findAll({
    where: { category: product.category, id: { [Op.ne]: product.id } }, order: ['id'], limit: 3 });
  const inCategory = await Product.count({ where: { category: product.category } });
  return [product, related.map((each) => each.name), inCategory];
}

function search(customer, n) {
  return Product.findAndCountAll({
    where: { name: { [Op.iLike]: `%${customer + n}%` } }, order: ['id'], limit: 2 });
}

async function orderHistory(customer) {
  const orders = await Order.findAll({ where: { customer }, include: Product, order: ['id'] });
  return orders.map((order) => [order.reference, order.product.name]);
}

// For a missing row, findOrCreate() creates, calls and drops a function in pg_temp. Some
// customers share tags, so that function can also meet a unique violation.
async function placeOrder(customer, n) {
  const [tag] = await Tag.findOrCreate({ where: { name: `tag ${customer % 6}-${customer + n}` } });
  const order = await sequelize.transaction((transaction) => Order.create(
    { customer, reference: `${customer}-${n}`, productId: customer + n }, { transaction }));
  await order.reload();
  return [order.reference, order.productId, tag.name];
}

reportVersion('Sequelize', 'sequelize');
run({
  setUp: () => sequelize.sync(),
  reads: [productPage, search, orderHistory],
  write: placeOrder,
  finish: async () => [await Order.count(), await Tag.count()],
});
