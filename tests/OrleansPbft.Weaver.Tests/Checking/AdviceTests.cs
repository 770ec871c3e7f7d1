using System.Text.RegularExpressions;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Where the build refuses a type, the type that its message names passes the build.</summary>
[Trait("Category", "Long")]
public sealed partial class AdviceTests : IDisposable
{
    private readonly TestProject _project = new() { NoWarn = [Rules.ForgottenRule] };

    public void Dispose() => _project.Dispose();

    [Fact]
    public void An_observer_manager_is_ported_by_renaming_its_type() =>
        FollowAdvice(
            """
            using Orleans.Utilities;
            public interface IChat : IGrainObserver { Task Receive(string text); }
            public interface IRoom : IReplicatedGrain, IGrainWithStringKey { Task Join(IChat chat); Task Say(string text); }
            public class Room(ILogger<Room> logger) : ReplicatedGrain, IRoom
            {
                readonly ObserverManager<IChat> _all = new(TimeSpan.FromMinutes(5), logger);
                readonly ObserverManager<String, IChat> _named = new(TimeSpan.FromMinutes(5), logger);
                public async Task Join(IChat chat) { _all.Subscribe(chat, chat); _named.Subscribe("ada", chat); }
                public async Task Say(string text)
                {
                    await _all.Notify(chat => chat.Receive(text));
                    _named.Notify(chat => { chat.Receive(text); }, chat => _named.Observers.ContainsKey(text));
                    foreach (var chat in _all) _all.Unsubscribe(chat);
                    _named.ExpirationDuration *= _named.Count;
                    _named.ClearExpired();
                    _named.Clear();
                }
            }
            """,
            refusedTypes: 2
        );

    [Fact]
    public void Each_refused_collection_has_a_substitute_for_states_arguments_and_results() =>
        FollowAdvice(
            """
            public record Stock(
                FrozenSet<String> A, FrozenDictionary<String, Int32> B, IImmutableSet<Guid> C,
                IImmutableDictionary<Guid, String> D, IImmutableList<String> E, IImmutableStack<String> F,
                IImmutableQueue<Guid> G, ImmutableQueue<String> H, ConcurrentDictionary<String, Int32> I,
                ConcurrentQueue<String> J, ConcurrentStack<String> K, ConcurrentBag<String> L, BlockingCollection<Guid> M);
            public interface IShop : IReplicatedGrain, IGrainWithStringKey { Task<Stock> Swap(Stock stock); }
            public class Shop : ReplicatedGrain, IShop
            {
                Stock _stock;
                public async Task<Stock> Swap(Stock stock) { (_stock, stock) = (stock, _stock); return stock; }
            }
            """,
            refusedTypes: 13
        );

    [Fact]
    public void The_time_zones_of_the_machine_are_replaced_with_those_of_NodaTime()
    {
        var error = Assert.Single(
            _project.Check(Grain("""TimeZoneInfo.FindSystemTimeZoneById("Asia/Singapore"); // PBFT005"""))
        );

        Assert.Contains("DateTimeZoneProviders.Tzdb of the package NodaTime", error.Message);
        _project.Check(Grain("""NodaTime.DateTimeZoneProviders.Tzdb["Asia/Singapore"];"""));

        static string Grain(string zone) =>
            $$"""
                public interface IDesk : IReplicatedGrain, IGrainWithStringKey { Task Close(); }
                public class Desk : ReplicatedGrain, IDesk
                {
                    public async Task Close() => _ = {{zone}}
                }
                """;
    }

    [Fact]
    public void Methods_of_a_generic_interface_that_is_inherited_twice_are_declared_directly()
    {
        const string Grain = """
            public interface IStore<T> { Task Put(T value); }
            public class Shelf : ReplicatedGrain, IShelf { public async Task Put(int value) { } public async Task Put(string value) { } }
            public interface IShelf : IReplicatedGrain, IGrainWithStringKey
            """;

        var error = Assert.Single(
            AssemblyWeaver.Run(_project.Compile("Grains", Grain + ", IStore<int>, IStore<string>;"))
        );

        Assert.Contains(
            "inherits Put from IStore<Int32> and IStore<String>, so no [Alias] can tell them apart. Declare these methods directly",
            error.Message
        );
        _project.Check(Grain + " { Task Put(int value); Task Put(string value); }");
    }

    private void FollowAdvice(string source, int refusedTypes)
    {
        var messages = string.Join('\n', AssemblyWeaver.Run(_project.Compile("Grains", source)));
        var advice = Advice().Matches(messages).DistinctBy(static match => match.Value).ToList();
        Assert.True(advice.Count == refusedTypes, messages);

        foreach (var match in advice)
            source = source.Replace(match.Groups[1].Value, match.Groups[2].Value, StringComparison.Ordinal);

        Assert.Empty(_project.Check(source));
    }

    [GeneratedRegex(@"of the type (.+), which cannot be kept\. Write (.+) instead\.")]
    private static partial Regex Advice();
}
