// DocFX 2.81 requires each word of a query, even a word such as "a" that its index leaves out, and reads punctuation as
// operators. It has no option for that. So this passes on only the words, and pages that have more of them rank higher.
export default {
  start() {
    const post = Worker.prototype.postMessage;
    Worker.prototype.postMessage = function (message, ...rest) {
      post.call(this, message.q ? { q: message.q.match(/\w+/g)?.join(' ') ?? '_' } : message, ...rest);
    };
  },
};
