namespace OrleansPbft.Core.Tests;

/// <summary>A client finds out which operation is not deterministic, whatever one Byzantine replica answers.</summary>
public sealed class DisputeTests
{
    private readonly ClientSession _session = new(Make.Client(), new() { Cluster = new(4) }, Make.Session());
    private readonly List<ClientEffect> _effects = [];

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    // The bytes encode one successful result of one byte, which differs for each replica.
    public void A_Byzantine_replica_cannot_hide_a_nondeterministic_operation(int faulty) =>
        Assert.Equal(0, Find(i => i == faulty ? [0xFF] : [1, 0, 0, 0, 0, 1, 0, 0, 0, (byte)i]));

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void A_Byzantine_replica_cannot_put_the_blame_on_another_operation(int faulty) =>
        Assert.Equal(
            1,
            Find(i => [2, 0, 0, 0, 0, 1, 0, 0, 0, i == faulty ? (byte)99 : (byte)1, 0, 1, 0, 0, 0, (byte)i])
        );

    private int? Find(Func<int, byte[]> answer)
    {
        var number = _session.Begin(Make.Noon, _effects);
        for (var i = 0; i < 4; i++)
            _session.OnReply(
                Make.Noon,
                new(View.Initial, Make.Id(number), new(1), ReplyStatus.Executed, answer(i), new(i)),
                _effects
            );
        return _session.FindDisagreement(number, out _);
    }
}
