using System.Numerics;
using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests;

/// <summary>A service's values, commands and results are kept or refused, as those of grains are.</summary>
public sealed class KeptValueTests
{
    private readonly ServiceState _state = new(new());

    [Fact]
    public void A_value_that_would_be_read_back_as_another_is_refused()
    {
        Assert.Throws<OperationRejectedException>(() => _state.Put("a", new BigInteger(1000)));
        Assert.Throws<OperationRejectedException>(() => _state.Put("a", (Count: 1, Name: "a")));
        Assert.Throws<OperationRejectedException>(() => _state.Put("a", new Stack<int>([1, 2])));
        Assert.Throws<OperationRejectedException>(() =>
            _state.Put("a", new SortedSet<string>(StringComparer.OrdinalIgnoreCase))
        );
        Assert.Throws<OperationRejectedException>(() => _state.Put("a", "\U0001F600"[..1]));
        Assert.False(_state.Contains("a"));
    }

    [Fact]
    public void A_value_that_json_keeps_is_accepted()
    {
        var value = new Various(
            new byte[] { 1 },
            JsonElement.Parse("[1]"),
            new() { [2] = 0.5m },
            new("https://example.org/a"),
            new(1, 2),
            "\U0001F600\uFFFD"
        );

        _state.Put("a", value);

        Assert.Equal((value.Where, value.Text), (_state.Get<Various>("a")!.Where, _state.Get<Various>("a")!.Text));
    }

    [Fact]
    public void A_key_with_half_a_character_is_refused_because_it_would_be_another_key_too() =>
        Assert.Throws<OperationRejectedException>(() => _state.Put("\U0001F600"[..1], 1));

    [Fact]
    public void A_command_or_a_result_that_would_arrive_as_another_is_refused()
    {
        var tester = new ServiceTester<string, BigInteger>(static () => new Supply());

        Assert.Throws<ArgumentException>(() => StateMachine<BigInteger, int>.Encode(500));
        Assert.StartsWith(
            "The result cannot be kept",
            Assert.Throws<OperationRejectedException>(() => tester.Submit("mint")).Message,
            StringComparison.Ordinal
        );
        Assert.Equal(BigInteger.Zero, tester.Submit("look"));
    }

    public sealed record Various(
        ReadOnlyMemory<byte> Bytes,
        JsonElement Raw,
        SortedDictionary<int, decimal> Prices,
        Uri Where,
        Version Version,
        string Text
    );

    private sealed class Supply : StateMachine<string, BigInteger>
    {
        protected override BigInteger Apply(string command, ServiceState state, in OperationContext context)
        {
            if (command == "mint")
                state.Put("supply", 1000L);
            return state.Get<long>("supply");
        }
    }
}
