using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests;

public sealed class ServiceStateTests
{
    private readonly OrderedStore _store = new();
    private readonly ServiceState _state;

    public ServiceStateTests() => _state = new(_store);

    [Fact]
    public void A_key_with_a_lone_surrogate_is_refused_because_it_would_collide_with_another_key() =>
        Assert.Throws<OperationRejectedException>(() => _state.PutBytes("\U0001F600"[..1], [1]));

    /// <summary>An entry must fit into a chunk, so a larger value is split.</summary>
    [Fact]
    public void A_value_can_have_eight_megabytes()
    {
        const int Most = 8 << 20;
        var root = _store.State.Root;

        Assert.Contains(
            $"takes more than {Most} bytes",
            Assert.Throws<OperationRejectedException>(() => _state.PutBytes("a", new byte[Most + 1])).Message,
            StringComparison.Ordinal
        );
        Assert.Equal(root, _store.State.Root);

        foreach (var length in (int[])[Most, 10, 300_000, 128 << 10, 256 << 10, 1])
        {
            _state.PutBytes("a", new byte[length]);
            Assert.Equal(length, _state.FindBytes("a")!.Value.Length);
            Assert.Equal(["a"], _state.RangeBytes("").Select(static entry => entry.Key));
            Assert.Equal((length + (128 << 10) - 1) / (128 << 10), _store.Count);
        }

        Assert.Throws<ArgumentException>(static () => Row.RequireFit([1], new byte[Row.MaxBytes]));
    }
}
