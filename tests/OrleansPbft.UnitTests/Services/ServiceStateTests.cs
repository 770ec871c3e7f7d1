using System.Runtime.InteropServices;
using System.Text.Json;

namespace OrleansPbft.Services.Tests;

public sealed class ServiceStateTests
{
    private readonly OrderedStore _store = new();
    private readonly ServiceState _state;

    public ServiceStateTests() => _state = new(_store);

    [Fact]
    public void A_key_with_half_a_character_is_refused_because_it_would_be_another_key_too() =>
        Assert.Throws<OperationRejectedException>(() => _state.Put("\U0001F600"[..1], 1));

    [Fact]
    public void A_value_that_could_not_be_read_again_is_refused()
    {
        const int Depth = ServiceJson.MaxDepth + 1;
        string[] unreadable = ["""{"a":1,"a":2}""", new string('[', Depth) + new string(']', Depth)];

        foreach (var json in unreadable)
            Assert.Throws<OperationRejectedException>(() => _state.Put("a", JsonElement.Parse(json)));

        Assert.False(_state.Contains("a"));
    }

    /// <summary>An entry must fit into a chunk, so a larger value is split.</summary>
    [Fact]
    public void A_value_can_have_eight_megabytes()
    {
        const int Most = 8 << 20;
        var root = _store.State.Root;

        Assert.Contains(
            $"takes more than {Most} bytes",
            Assert.Throws<OperationRejectedException>(() => _state.Put("a", new string('x', Most - 1))).Message,
            StringComparison.Ordinal
        );
        Assert.Equal(root, _store.State.Root);

        // Subtract 2 bytes for the quotes around a JSON string.
        foreach (var length in (int[])[Most - 2, 10, 300_000, (128 << 10) - 2, (256 << 10) - 2, 1])
        {
            _state.Put("a", new string('x', length));
            Assert.Equal(length, _state.Get<string>("a")!.Length);
            Assert.Equal(["a"], _state.Range<string>("").Select(static one => one.Key));
            Assert.Equal((length + 2 + (128 << 10) - 1) / (128 << 10), _store.Count);
        }

        Assert.Throws<ArgumentException>(static () =>
            new StateEntry([1], 1, ImmutableCollectionsMarshal.AsImmutableArray(new byte[StateEntry.MaxBytes]))
        );
    }
}
