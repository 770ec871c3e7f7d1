namespace OrleansPbft.Core.Tests;

/// <summary>S-1: a client finds out which operation is not deterministic, whatever one liar answers.</summary>
public sealed class DisputeTests
{
    private readonly ClientSession _session = new(Make.Client(), new() { Cluster = new(4) }, nonce: 7);
    private readonly List<ClientEffect> _effects = [];

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void A_liar_cannot_hide_it(int liar) => Assert.Equal(0, Find(i => i == liar ? [0xFF] : [1, 0, 0, 0, 0, 1, 0, 0, 0, (byte)i])); // one operation, done, one byte

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void A_liar_cannot_put_the_blame_on_another_operation(int liar) =>
        Assert.Equal(1, Find(i => [2, 0, 0, 0, 0, 1, 0, 0, 0, i == liar ? (byte)99 : (byte)1, 0, 1, 0, 0, 0, (byte)i]));

    private int? Find(Func<int, byte[]> answer)
    {
        _session.Open(Make.Noon, _effects);
        for (var i = 0; i < 2; i++) Reply(SessionId.None, 7, ReplyStatus.SessionOpened, [], i);
        var number = _session.Begin(Make.Noon, _effects);
        for (var i = 0; i < 4; i++) Reply(new(1), number, ReplyStatus.Executed, answer(i), i);
        return _session.FindDisagreement(number, out _);
    }

    private void Reply(SessionId session, long number, ReplyStatus status, byte[] results, int sender) =>
        _session.OnReply(Make.Noon, new(View.Initial, new(Make.Client(), session, number), new(1), new(1), status, results, new(sender)), _effects);
}
