module.exports = require('doozer');
