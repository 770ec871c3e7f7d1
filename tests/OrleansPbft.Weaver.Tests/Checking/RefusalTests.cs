namespace OrleansPbft.Weaver.Tests;

/// <summary>The errors and warnings for a grain's own project. A comment marks each line that gets one.</summary>
public sealed class RefusalTests : IDisposable
{
    private readonly TestProject _project = new();

    public void Dispose() => _project.Dispose();

    [Fact]
    public void All_sources_of_nondeterminism_are_reported_together() =>
        _project.Check(
            TestProject.Grain(
                """
                _ = DateTime.Now; // PBFT001
                _ = System.Diagnostics.Stopwatch.StartNew(); // PBFT001
                _ = names.Shuffle(); // PBFT002
                _ = Commitment.NewSalt(); // PBFT002
                _ = ((Sealed<int>)null!).Open(null!); // PBFT002
                await Task.Delay(1); // PBFT003
                await Task.CompletedTask.ContinueWith(_ => { }, TaskScheduler.Default); // PBFT003
                System.IO.File.Delete(text); // PBFT004
                _ = Convert.ToDateTime(text); // PBFT005
                _ = DateTime.UtcNow.ToLocalTime(); // PBFT005
                System.Diagnostics.Activity.Current?.SetTag("a", text); // PBFT011
                _ = double.Lerp(1, 2, number); // PBFT006
                _ = text.GetHashCode().ToString("x8"); // PBFT007
                _ = (text, number).GetHashCode(); // PBFT007
                _ = new ConcurrentDictionary<(string, int), int>().ToArray(); // PBFT016
                _ = text.Normalize(NormalizationForm.FormKC); // PBFT008
                _ = System.Buffers.ArrayPool<byte>.Shared; // PBFT010
                _ = Aes.Create().IV; // PBFT011
                _ = MD5.HashData(new byte[1]); // PBFT011
                _ = new System.Text.StringBuilder(16, 80); // PBFT012
                _ = Enumerable.Sequence(1L, number, 1L).Sum(); // PBFT012
                _ = Rfc2898DeriveBytes.Pbkdf2(text, new byte[8], number, default, 8); // PBFT012
                _ = System.Text.Json.JsonSerializer.SerializeToNode(names); // PBFT012
                _ = names.Select(number.ToString); // PBFT012
                """,
                """
                static int At(Lazy<int[]> table, int i) => table.Value[i]; // PBFT009
                static object Top(ImmutableDictionary<string, int> votes) => votes.MaxBy(p => p.Value); // PBFT016
                """
            )
        );

    [Fact]
    public void Hash_codes_may_make_other_hash_codes_but_a_base_call_cannot_be_replaced() =>
        _project.Check(
            TestProject.Grain(
                "_ = new HashSet<object?> { new Stable(text, number), new Seeded(text), new Added(text), new Clock().Stamp() }; // PBFT001",
                """
                sealed record Stable(string Name, int Size) { public override int GetHashCode() => HashCode.Combine(Name) ^ Size.GetHashCode(); }
                sealed record Seeded(string Name) { public override int GetHashCode() => Name.GetHashCode(); }
                sealed record Added(string Name) { public override int GetHashCode() => new HashCode().ToHashCode(); }
                sealed class Clock : TimeProvider { public DateTimeOffset Stamp() => base.GetUtcNow(); } // PBFT005
                """
            )
        );

    [Fact]
    public void An_error_has_the_format_of_MSBuild_and_names_the_alternative() =>
        Assert.EndsWith(
            "Grains.cs(5,9): error PBFT001: 'DateTime.Now' reads the machine's clock. Use Now, or DateTime.UtcNow: both give the agreed time.",
            Assert.Single(_project.Check(TestProject.Grain("_ = DateTime.Now; // PBFT001"))).ToString()
        );

    [Fact]
    public void Calls_that_would_leave_the_transaction_are_refused()
    {
        var errors = _project.Check(
            """
            public interface IOrdinary : IGrainWithStringKey { Task Call(); }
            public interface IWatcher : IGrainObserver { void Notify(); }
            public class Sample : ReplicatedGrain
            {
                Task Call(IOrdinary other) => other.Call(); // PBFT014
                void Notify(IWatcher watcher) => watcher.Notify();
                object Context() => RequestContext.Get("user"); // PBFT014
                object Timer(IGrainBase grain) => grain.RegisterGrainTimer(() => Task.CompletedTask, default, default); // PBFT014
                object Prefixed() => GrainFactory.GetGrain<IOrdinary>("a", "Some.Class"); // PBFT014
                object Compound() => GrainFactory.GetGrain<IGrainWithIntegerCompoundKey>(1, "extension");
            }
            """
        );

        Assert.All(errors.Zip(["IReplicatedGrain", "Caller", "RegisterOrUpdateReminder", "prefix"]), static pair =>
            Assert.Contains(pair.Second, pair.First.Message)
        );
    }

    [Fact]
    public void An_observer_is_checked_unless_only_a_client_can_have_it() =>
        _project.Check(
            """
            public interface IWatcher : IGrainObserver
            {
                void Notify();
                void Default() => _ = DateTime.Now; // PBFT001
                static void Shared() => _ = DateTime.Now; // PBFT001
            }
            public class OfClient : IWatcher { public void Notify() => _ = DateTime.Now; }
            public class Created : IWatcher { public void Notify() => _ = DateTime.Now; } // PBFT001
            public class Generic : IWatcher { public void Notify() => _ = DateTime.Now; } // PBFT001
            public class Injected : IWatcher { public void Notify() => _ = DateTime.Now; } // PBFT001
            public class Stored(IReplicatedDictionary<string, IWatcher> all) : ReplicatedGrain { void Run() => all["a"].Notify(); }
            public class Sample(Injected service) : ReplicatedGrain
            {
                static IWatcher Make<T>() where T : IWatcher, new() => new T();
                static void Call(IWatcher watcher) { watcher.Notify(); watcher.Default(); IWatcher.Shared(); }
                void Run() { Call(new Created()); Call(Make<Generic>()); Call(service); }
            }
            """
        );

    [Fact]
    public void Writing_a_static_is_an_error_and_reading_a_mutable_static_is_a_warning() =>
        _project.Check(
            """
            record Rate(string Name, ImmutableArray<decimal> Steps);
            record Holder(List<int> Values);
            class Base { }
            class Derived : Base { public int Count; }
            static class Tables
            {
                public static int Count;
                public static readonly HashSet<string> Roles = ["reader"];
                public static readonly ImmutableList<Holder> Holders = [];
                public static readonly Base Any = new();
                public static readonly Rate Rate = new("a", [1]);
                public static ImmutableSortedSet<string> Words { get; } = ["a"];
            }
            static class Hashed { public static readonly ImmutableHashSet<string> Words = ["a"]; }
            public class Sample : ReplicatedGrain
            {
                int A() => Tables.Count; // PBFT010
                object B() => Tables.Roles.Add("writer"); // PBFT009
                object C() => Tables.Holders; // PBFT010
                object D() => Tables.Any; // PBFT010
                object E() => (Tables.Rate, Tables.Words);
                string F() => Hashed.Words.First(); // PBFT016
                void G() => Tables.Count = 1; // PBFT009
            }
            """
        );

    [Theory]
    [InlineData(Microsoft.CodeAnalysis.OptimizationLevel.Debug)]
    [InlineData(Microsoft.CodeAnalysis.OptimizationLevel.Release)]
    public void A_static_table_is_constant_unless_some_code_may_change_it(
        Microsoft.CodeAnalysis.OptimizationLevel level
    )
    {
        _project.Optimization = level;
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                static readonly string[] Codes = ["a", "b"];
                static readonly (string Name, int Size)[] Pairs = [("a", 1)];
                static readonly Dictionary<string, int> Sizes = new();
                static readonly Dictionary<string, string[]> Nested = new() { ["a"] = ["b"] };
                static HashSet<int> Primes { get; } = [2, 3];
                public static readonly IReadOnlyList<int> Sealed = [1];
                static Sample() { Sizes.Add("a", 1); Fill(); }
                static void Fill() => Sizes["b"] = 2;
                async Task<object> Read(string text, int i)
                {
                    foreach (var code in Codes) await Task.CompletedTask;
                    foreach (var (name, size) in Sizes) i += size;
                    return (Codes[i], Codes.Length, Codes.Contains(text), Array.IndexOf(Codes, text), string.Join(",", Codes), First(Codes),
                        Pairs[i].Size, Sizes[text], Sizes.Keys.ToList(), Primes.Contains(i), Sealed, Nested[text][0], Nested.TryGetValue(text, out var found) && found.Length > 0);
                }
                static string First(string[] all) => all[0];
                IEnumerable<string> View() => Codes;

                object A() => Others.Assigned[0]; // PBFT009
                object B() => Others.Sorted[0]; // PBFT009
                object C() => Others.Passed.Count; // PBFT009
                object D() => Others.Inner["a"].Count; // PBFT009
                object E() => Others.Spanned[0]; // PBFT009
                object F() => Others.Found.Count; // PBFT009
                object G() => Others.Pairs[0].Size; // PBFT009
                object H(int[] amounts) => amounts.Aggregate(Others.Seed, (sums, amount) => { sums[0] += amount; return sums; }); // PBFT010
                object I(int[] amounts) => amounts.Aggregate(Others.Copied.ToArray(), (sums, amount) => { sums[0] += amount; return sums; });
            }
            static class Others
            {
                public static readonly int[] Assigned = [1], Sorted = [2, 1], Spanned = [1], Seed = [0], Copied = [0];
                public static readonly (string Name, int Size)[] Pairs = [("a", 1)];
                public static readonly List<int> Passed = [];
                public static readonly Dictionary<string, List<int>> Inner = [], Found = [];
                static void Host()
                {
                    Assigned[0]++; Array.Sort(Sorted); Fill(Passed); Inner["a"].Add(1); Spanned.AsSpan().Clear(); Pairs[0].Size = 2;
                    if (Found.TryGetValue("a", out var list)) list.Clear();
                }
                static void Fill(List<int> list) { var alias = list; alias.Add(1); }
            }
            """
        );
    }

    [Fact]
    public void A_table_is_not_changed_through_an_address_a_node_or_a_cast() =>
        _project.Check(
            """
            record struct Stat(int Hits);
            public class Sample : ReplicatedGrain
            {
                static readonly Stat[] Read = [new(1)], Stats = [new(1)];
                static readonly int[] Counters = [1];
                static readonly char[] Buffer = new char[1];
                static readonly LinkedList<int> Linked = new([1]);
                static readonly IReadOnlyList<int> View = new List<int>();
                static void Next(ref int counter) => counter++;
                int A() => Read[0].Hits;
                void B() => Stats[0].Hits++; // PBFT009
                void C() => Next(ref Counters[0]); // PBFT009
                void D(string text) => text.CopyTo(0, Buffer, 0, 1); // PBFT010
                int E() => ++Linked.First!.Value; // PBFT009
                void F() => (View as List<int>)?.Add(1); // PBFT009
            }
            """
        );

    [Fact]
    public void Only_the_types_that_the_serializer_can_meet_are_checked_for_it() =>
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                object A(string json) => System.Text.Json.JsonSerializer.Deserialize<Outer>(json)!;
                object B() => System.Text.Json.JsonSerializer.Serialize(new Wrapper());
                int C() => new Unrelated().Size;
                sealed class Outer { public Inner Part { get; set; } }
                sealed class Inner { public long At { get; set; } = DateTime.Now.Ticks; } // PBFT001
                sealed record Wrapper { public List<Stamp> Stamps { get; } = []; }
                sealed class Stamp { public long At => DateTime.Now.Ticks; } // PBFT001
                sealed class Unrelated { public int Size { get; set; } public long At => DateTime.Now.Ticks; }
            }
            """
        );

    [Fact]
    public void Indirect_uses_of_patterns_and_callbacks_are_checked_too() =>
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                object D(string? pattern) => System.Text.RegularExpressions.Regex.IsMatch("a", pattern ?? "a"); // PBFT012
                object F(string json) => System.Text.Json.JsonSerializer.Deserialize<Hooked>(json)!;
                object G(string json) => System.Text.Json.Nodes.JsonNode.Parse(json)!["a"]!.GetValue<string>(); // PBFT012
                async IAsyncEnumerable<long> H() { await Task.CompletedTask; yield return DateTime.Now.Ticks; } // PBFT001
                sealed class Hooked : System.Text.Json.Serialization.IJsonOnDeserialized { long _at; public void OnDeserialized() => _at = DateTime.Now.Ticks; } // PBFT001
            }
            """
        );

    [Fact]
    public void Collections_in_the_order_of_hash_codes_are_only_for_look_ups() =>
        _project.Check(
            TestProject.Grain(
                """
                var sizes = names.ToImmutableDictionary(name => name, name => name.Length).SetItem(text, 1);
                var set = System.Collections.Frozen.FrozenSet.ToFrozenSet(names);
                _ = (sizes[text], sizes.Count, sizes.GetValueOrDefault(text), set.Contains(text), set.Order().First(), Has(sizes));
                foreach (var size in sizes) number++; // PBFT016
                _ = sizes.Keys; // PBFT016
                _ = (sizes.ToImmutableSortedDictionary().Keys, sizes.SetItems(sizes), set.SetEquals(set));
                _ = set.ToImmutableDictionary(name => number++); // PBFT016
                _ = set.ToImmutableSortedDictionary(name => name, name => number++); // PBFT016
                _ = set.Append(text); // PBFT016
                _ = sizes.AddRange(sizes); // PBFT016
                _ = sizes.AddRange(sizes.ToImmutableSortedDictionary());
                _ = string.Join(",", set); // PBFT016
                IReadOnlySet<string> view = set; // PBFT016
                _ = new[] { 1 }.SelectMany(_ => ImmutableHashSet.Create(text)); // PBFT016
                """,
                "static bool Has(ImmutableDictionary<string, int> sizes) => sizes.ContainsKey(\"a\");"
            )
        );

    [Fact]
    public void Unsafe_members_are_refused_with_the_reason()
    {
        var errors = _project.Check(
            TestProject.Grain(
                """
                _ = System.Text.RegularExpressions.Regex.IsMatch(text, @"(a)\1"); // PBFT017
                _ = System.Text.RegularExpressions.Regex.IsMatch("a", text); // PBFT012
                _ = ECDsa.Create().SignData(new byte[1], HashAlgorithmName.SHA256); // PBFT002
                _ = new Uri(text).IdnHost; // PBFT008
                System.Linq.Expressions.Expression<Func<DateTime>> now = () => DateTime.UtcNow; // PBFT012
                _ = System.Text.Json.JsonSerializer.Serialize(new Stamped());
                _byName.Add(text, 1); _seen.Add(text);
                """,
                """
                sealed class Stamped { public long At => DateTime.Now.Ticks; } // PBFT001
                readonly Dictionary<string, int> _byName = new(StringComparer.OrdinalIgnoreCase); // PBFT015
                readonly ICollection<string> _seen = new HashSet<string> { "a" }; // PBFT015
                """
            )
        );

        Assert.All(
            errors.Zip([
                "[GeneratedRegex]",
                "Make the pattern a constant",
                "private key",
                "Use Host",
                "expression tree",
            ]),
            static pair => Assert.Contains(pair.Second, pair.First.Message)
        );
    }

    [Fact]
    public void The_methods_that_apply_events_are_checked() =>
        _project.Check(
            """
            public record Opened;
            public class Book { long _at; public void Apply(Opened opened) => _at = DateTime.Now.Ticks; } // PBFT001
            public class Sample : ReplicatedJournaledGrain<Book> { void Open() => RaiseEvent(new Opened()); }
            """
        );

    [Fact]
    public void The_classes_of_old_events_are_checked() =>
        _project.Check(
            """
            public class Old { long _at = DateTime.Now.Ticks; } // PBFT001
            public record Opened;
            public class Book { public void Apply(Opened opened) { } }
            public class Sample : ReplicatedJournaledGrain<Book> { [Upcast] static Opened Convert(Old old) => new(); }
            """
        );

    [Fact]
    public void Static_constructors_must_not_depend_on_when_they_run() =>
        _project.Check(
            """
            record Ticket { public Guid Id { get; } = Guid.NewGuid(); }
            static class First { public static readonly Ticket Ticket = new(); } // PBFT009
            public class Sample : ReplicatedGrain { object Run() => (First.Ticket, new Ticket()); }
            """
        );

    [Fact]
    public void Code_that_the_grain_reaches_only_indirectly_is_checked() =>
        _project.Check(
            """
            public class Shape { }
            public class Circle : Shape { long _at = DateTime.Now.Ticks; } // PBFT001
            public class Drawing { public List<Shape> Shapes; }
            public struct Key { public override string ToString() => Environment.UserName; } // PBFT005
            public class Made { public Made() => Console.Beep(); } // PBFT004
            public class Unused { public override string ToString() => Environment.UserName; }
            public class Sample : ReplicatedGrain<Drawing>
            {
                string Print() => $"{default(Key)}";
                static T Make<T>() where T : new() => new();
                object Make() => Make<Made>();
                IEnumerable<long> Iterate() { yield return Environment.TickCount64; } // PBFT001
                Func<Task> Later() => async () => await Task.Yield(); // PBFT003
            }
            """
        );

    [Fact]
    public void Each_constructor_that_can_give_a_value_its_defaults_is_checked() =>
        _project.Check(
            """
            public sealed record Order(string Item) { public DateTimeOffset Placed { get; init; } = DateTimeOffset.Now; } // PBFT001
            public struct Stamp { long _at; public Stamp() => _at = DateTime.Now.Ticks; } // PBFT001
            public sealed class Scan { string _text; public Scan(string path) => _text = System.IO.File.ReadAllText(path); }
            public interface IShop : IReplicatedGrain, IGrainWithStringKey { Task Place(Order order, Stamp stamp, Scan scan); }
            public class Sample : ReplicatedGrain, IShop { public async Task Place(Order order, Stamp stamp, Scan scan) { } }
            """
        );

    [Fact]
    public void Code_that_cannot_be_proven_safe_gets_a_warning_and_is_woven()
    {
        var options = _project.Compile(
            "Grains",
            TestProject.Grain(
                "",
                "public static object Both() => Math.Pow(2, 3) + System.Net.WebUtility.HtmlEncode(\"<\");"
            )
        );
        var strict = options with { TreatWarningsAsErrors = true, WarningsNotAsErrors = ["PBFT011"] };

        Assert.Equal([true, false], AssemblyWeaver.Run(strict).Select(static found => found.IsError));
        Assert.Equal(
            [false, true],
            AssemblyWeaver.Run(options with { WarningsAsErrors = ["PBFT011"] }).Select(static found => found.IsError)
        );
        Assert.Equal(
            ["warning PBFT006", "warning PBFT011"],
            AssemblyWeaver.Run(options).Select(static found => $"{found}".Split(": ")[1])
        );
        var (result, count) = Metered.Run(_project.Load("Both"));
        Assert.Equal("8&lt;", result);
        Assert.NotEqual(0, count.Steps);
    }

    [Fact]
    public void Injected_services_are_followed() =>
        _project.Check(
            """
            public interface IBasket { int Put(int count); long Price(); }
            public interface IElsewhere { int Get(); }
            public class Tally { int _calls; protected int Next() => ++_calls; } // PBFT010
            public class Basket : Tally, IBasket, IDisposable
            {
                readonly string _host = Environment.MachineName; // PBFT010
                readonly List<int> _items = [];
                int _total;
                public int Put(int count) => _total += count + Next(); // PBFT010
                public long Price() => _items.Count + DateTime.Today.Ticks; // PBFT010 PBFT001
                public void Dispose() => Console.Beep();
            }
            public class Sample(IBasket basket, IElsewhere elsewhere) : ReplicatedGrain
            {
                long Run() => basket.Put(5) + basket.Price();
                int Other() => elsewhere.Get(); // PBFT011
            }
            """
        );

    [Fact]
    public void Trusted_code_is_not_checked_but_counted()
    {
        _project.Check(
            """
            [Trusted] public interface IElsewhere { int Get(); }
            [Trusted] static class Machine { public static int Cores = Environment.ProcessorCount; }
            public class Sample : ReplicatedGrain
            {
                [Trusted] public Sample() => Console.Beep();
                [Trusted] string Host => Environment.MachineName;
                [Trusted] Func<Task> Later() => async () => { await Task.Delay(Host.Length); };
                [Trusted] public static object Loop() { for (var i = 0; i < 100; i++) _ = DateTime.Now; return 0; }
                int Run(IElsewhere elsewhere) => elsewhere.Get() + Machine.Cores;
            }
            """
        );

        Assert.InRange(Metered.Run(_project.Load("Loop")).Count.Steps, 100, 110);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_class_that_cannot_be_a_grain_is_reported_with_the_other_errors()
    {
        using var project = new TestProject { NoWarn = [Rules.ForgottenRule] };

        project.Check(
            """
            public class Page : Microsoft.AspNetCore.Mvc.ControllerBase;
            public interface IWrong : IReplicatedGrain, IGrainWithStringKey { Task Call(); }
            public interface IRight : IReplicatedGrain, IGrainWithStringKey { Task Call(); }
            public class Wrong : Grain, IWrong // PBFT013
            {
                public Task Call() => Task.CompletedTask;
            }
            public class Right : ReplicatedGrain, IRight { public Task Call() => Task.Delay(1); } // PBFT003
            public interface INaming : IReplicatedGrain, IGrainWithStringKey { static IndexName<INaming> BySize => new("Sise"); }
            public class Naming : ReplicatedGrain, INaming { [Indexed] int Size => 1; } // PBFT013
            public interface IHooked : IReplicatedGrain, IGrainWithStringKey;
            public interface IHiding : IReplicatedGrain, IGrainWithStringKey { Task Call(Profile profile); }
            public class Cache { [System.Runtime.Serialization.OnDeserialized] void Fill(System.Runtime.Serialization.StreamingContext context) { } }
            public class Profile { [System.Text.Json.Serialization.JsonIgnore] public bool IsAdmin { get; private set; } }
            public class Hooked : ReplicatedGrain<Cache>, IHooked { Task Call() => Task.CompletedTask; } // PBFT013
            public class Hiding : ReplicatedGrain, IHiding { public Task Call(Profile profile) => Task.CompletedTask; } // PBFT013
            """
        );
    }

    [Fact]
    public void A_failed_check_leaves_the_assembly_as_it_was_and_NoWarn_turns_a_rule_off()
    {
        var options = _project.Compile("Grains", TestProject.Grain("_ = DateTime.Now;"));
        var compiled = File.ReadAllBytes(options.Assembly);

        Assert.Single(AssemblyWeaver.Run(options));
        Assert.Equal(compiled, File.ReadAllBytes(options.Assembly));
        Assert.Empty(AssemblyWeaver.Run(options with { NoWarn = [.. options.NoWarn, "PBFT001"] }));
        Assert.NotEqual(compiled, File.ReadAllBytes(options.Assembly));
    }
}
