namespace OrleansPbft.Weaver.Tests;

/// <summary>What the build refuses in a grain's own project. A comment marks each line with an error.</summary>
public sealed class RefusalTests : IDisposable
{
    private readonly TestProject _project = new();

    public void Dispose() => _project.Dispose();

    [Fact]
    public void All_that_differs_between_replicas_is_reported_at_once() =>
        _project.Check(
            TestProject.Grain(
                """
                _ = DateTime.Now; // PBFT001
                _ = System.Diagnostics.Stopwatch.StartNew(); // PBFT001
                _ = names.Shuffle(); // PBFT002
                await Task.Delay(1); // PBFT003
                await Task.CompletedTask.ContinueWith(_ => { }, TaskScheduler.Default); // PBFT003
                System.IO.File.Delete(text); // PBFT004
                _ = Convert.ToDateTime(text); // PBFT005
                _ = DateTime.UtcNow.ToLocalTime(); // PBFT005
                System.Diagnostics.Activity.Current?.SetTag("a", text); // PBFT005
                _ = Here(); // PBFT005
                _ = double.Lerp(1, 2, number); // PBFT006
                _ = text.GetHashCode().ToString("x8"); // PBFT007
                _ = (text, number).GetHashCode(); // PBFT007
                _ = new ConcurrentDictionary<(string, int), int>().ToArray(); // PBFT007
                _ = text.Normalize(NormalizationForm.FormKC); // PBFT008
                _ = System.Buffers.ArrayPool<byte>.Shared; // PBFT009
                _ = Aes.Create().IV; // PBFT011
                _ = new System.Text.StringBuilder(16, 80); // PBFT011
                _ = Enumerable.Sequence(1L, number, 1L).Sum(); // PBFT011
                _ = Rfc2898DeriveBytes.Pbkdf2(text, new byte[8], number, default, 8); // PBFT011
                _ = System.Text.Json.JsonSerializer.SerializeToNode(names); // PBFT012
                _ = names.Select(number.ToString); // PBFT012
                """,
                """
                static string Here([System.Runtime.CompilerServices.CallerFilePath] string path = "") => path;
                static int At(Lazy<int[]> table, int i) => table.Value[i]; // PBFT009
                static object Top(ImmutableDictionary<string, int> votes) => votes.MaxBy(p => p.Value); // PBFT007
                """
            )
        );

    [Fact]
    public void Hash_codes_and_base_calls_that_the_build_cannot_replace_are_refused() =>
        _project.Check(
            TestProject.Grain(
                "_ = new HashSet<object?> { new Stable(text, number), new Seeded(text), new Added(text), new Tag(), new Clock().Stamp() }; // PBFT001",
                """
                sealed record Stable(string Name, int Size) { public override int GetHashCode() => HashCode.Combine(Name) ^ Size.GetHashCode(); }
                sealed record Seeded(string Name) { public override int GetHashCode() => Name.GetHashCode(); } // PBFT007
                sealed record Added(string Name) { public override int GetHashCode() => new HashCode().ToHashCode(); } // PBFT007
                sealed class Tag : IEquatable<Tag> { public bool Equals(Tag? other) => true; } // PBFT007
                sealed class Clock : TimeProvider { public DateTimeOffset Stamp() => base.GetUtcNow(); } // PBFT011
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
    public void What_would_leave_the_transaction_is_refused()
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
            }
            """
        );

        Assert.All(errors.Zip(["IReplicatedGrain", "Caller", "RegisterOrUpdateReminder"]), static pair =>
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
            public class HooksBase { public IWatcher? Watcher; }
            public class Hooks : HooksBase;
            public class Stored(IDurableDictionary<string, IWatcher> all) : ReplicatedGrain { void Run() => all["a"].Notify(); }
            public class Hooked(IOptions<Hooks> hooks) : ReplicatedGrain { void Run() => hooks.Value.Watcher!.Notify(); } // PBFT010
            public class Sample(Injected service) : ReplicatedGrain
            {
                static IWatcher Make<T>() where T : IWatcher, new() => new T();
                static void Call(IWatcher watcher) { watcher.Notify(); watcher.Default(); IWatcher.Shared(); }
                void Run() { Call(new Created()); Call(Make<Generic>()); Call(service); }
            }
            """
        );

    [Fact]
    public void Static_fields_must_be_deeply_immutable() =>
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
                int A() => Tables.Count; // PBFT009
                object B() => Tables.Roles.Add("writer"); // PBFT009
                object C() => Tables.Holders; // PBFT009
                object D() => Tables.Any; // PBFT009
                object E() => (Tables.Rate, Tables.Words);
                bool F(string text) => Hashed.Words.Any(word => word == text); // PBFT007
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
                static Sample() { Sizes.Add("a", 1); Sizes["b"] = 2; }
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
                object H() => Aliased.View.Count;
            }
            static class Aliased
            {
                public static readonly List<int> Source = [];
                public static readonly IReadOnlyList<int> View = Source; // PBFT009
            }
            static class Others
            {
                public static readonly int[] Assigned = [1], Sorted = [2, 1], Spanned = [1];
                public static readonly (string Name, int Size)[] Pairs = [("a", 1)];
                public static readonly List<int> Passed = [];
                public static readonly Dictionary<string, List<int>> Inner = [], Found = [];
                static void Host()
                {
                    Assigned[0]++; Array.Sort(Sorted); Fill(Passed); Inner["a"].Add(1); Spanned.AsSpan().Clear(); Pairs[0].Size = 2; Aliased.Source.Add(1);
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
                static readonly System.Text.Json.JsonSerializerOptions Shared = new() { WriteIndented = true };
                static void Next(ref int counter) => counter++;
                int A() => Read[0].Hits;
                void B() => Stats[0].Hits++; // PBFT009
                void C() => Next(ref Counters[0]); // PBFT009
                void D(string text) => text.CopyTo(0, Buffer, 0, 1); // PBFT009
                int E() => ++Linked.First!.Value; // PBFT009
                void F() => (View as List<int>)?.Add(1); // PBFT009
                void G() => Shared.WriteIndented = false; // PBFT009
                void H() { var own = new System.Text.Json.JsonSerializerOptions(); own.WriteIndented = true; }
            }
            """
        );

    [Fact]
    public void Hash_order_does_not_show_through_variance() =>
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                static readonly Dictionary<string, ImmutableHashSet<string>> Rights = new() { ["a"] = ImmutableHashSet.Create("r") };
                static string Show(IEnumerable<string> all) => string.Join(",", all);
                static string First(IEnumerable<IEnumerable<string>> all) => Show(all.First());
                object A() => Rights.Values.Select(Show); // PBFT007
                object B() => First(Rights.Values); // PBFT007
                bool C(string role) => Rights[role].Contains("r") && Rights.Values.Any(one => one.Contains("r"));
                int D() { var sum = 0; foreach (var (_, one) in Rights) sum += one.Count; return sum; }
                int E() { var sum = 0; foreach (var one in Rights.Values.Take(2)) sum += one.Count; return sum; }
                static readonly System.Collections.Frozen.FrozenDictionary<string, ImmutableHashSet<string>> Frozen = System.Collections.Frozen.FrozenDictionary.ToFrozenDictionary(Rights);
                object F() => Show(Frozen["a"]); // PBFT007
                bool G() => Frozen["a"].Contains("r");
                static Func<IEnumerable<string>, string> Shows => all => Show(all);
                static string Use(Func<ImmutableHashSet<string>, string> show) => show(Rights["a"]);
                object H() => Use(Shows); // PBFT007
                int I() { var sum = Rights.Keys.ToList().Count; foreach (var one in Rights.Keys) sum += one.Length; return sum; }
                int J((string, ImmutableHashSet<string>)[] all) { ArgumentNullException.ThrowIfNull(all); return all.Length + all[0].Item2.Count; }
            }
            """
        );

    [Fact]
    public void The_serializer_calls_no_unchecked_code_through_a_helper_or_a_getter() =>
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                static T Parse<T>(string json) => System.Text.Json.JsonSerializer.Deserialize<T>(json)!;
                object A() => System.Text.Json.JsonSerializer.Serialize(new Outer());
                object B(string json) => Parse<Stamped>(json);
                sealed class Outer { public Stamp Inner => new Stamp(); }
                sealed class Stamp { public long At => DateTime.Now.Ticks; } // PBFT001
                sealed class Stamped { public long At { get; set => field = DateTime.Now.Ticks; } } // PBFT001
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
                sealed class Outer { public long At; public Inner Part { set => At = value.At; } }
                sealed class Inner { public long At { get; set; } = DateTime.Now.Ticks; } // PBFT001
                sealed record Wrapper { public Stamp Inner => new Stamp(); }
                sealed class Stamp { public long At => DateTime.Now.Ticks; } // PBFT001
                sealed class Unrelated { public int Size { get; set; } public long At => DateTime.Now.Ticks; }
            }
            """
        );

    [Fact]
    public void A_woven_library_keeps_the_rules_for_patterns_and_options()
    {
        _project.AddLibrary(
            """
            public static class Texts
            {
                static readonly System.Text.Json.JsonSerializerOptions Shared = new();
                public static void Indent(bool isOn) => Shared.WriteIndented = isOn;
                public static bool Any(string text, string pattern) => System.Text.RegularExpressions.Regex.IsMatch(text, pattern);
                public static bool Digits(string text) => System.Text.RegularExpressions.Regex.IsMatch(text, "^[0-9]+$");
            }
            """,
            isWoven: true
        );

        _project.Check(
            TestProject.Grain(
                """
                _ = Texts.Digits(text);
                Texts.Indent(true); // PBFT009
                _ = Texts.Any(text, text); // PBFT012
                """
            )
        );
    }

    [Fact]
    public void Hash_order_patterns_and_getters_do_not_get_in_by_a_detour() =>
        _project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                static ImmutableHashSet<string> RightsOf(string role) => ImmutableHashSet.Create(role);
                static string Show<T>(T all) where T : IEnumerable<string> => string.Join(",", all);
                object A(string[] roles) => roles.SelectMany(RightsOf); // PBFT007
                object B(string role) => Show(RightsOf(role)); // PBFT007
                object C(string[] roles) => string.Join(",", roles.Select(RightsOf).ToArray()[0]); // PBFT007
                object D(string? pattern) => System.Text.RegularExpressions.Regex.IsMatch("a", pattern ?? "a"); // PBFT012
                object E() => System.Text.Json.JsonSerializer.Serialize(new Dictionary<string, object> { ["s"] = new Stamp() });
                object F(string json) => System.Text.Json.JsonSerializer.Deserialize<Hooked>(json)!;
                object G(string json) => System.Text.Json.Nodes.JsonNode.Parse(json)!["a"]!.GetValue<string>(); // PBFT012
                async IAsyncEnumerable<int> H() { await Task.CompletedTask; yield return 1; } // PBFT011
                sealed class Stamp { public long At => DateTime.Now.Ticks; } // PBFT001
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
                foreach (var size in sizes) number++; // PBFT007
                _ = sizes.Keys; // PBFT007
                _ = string.Join(",", set); // PBFT007
                IReadOnlySet<string> view = set; // PBFT007
                _ = new[] { 1 }.SelectMany(_ => ImmutableHashSet.Create(text)); // PBFT007
                """,
                "static bool Has(ImmutableDictionary<string, int> sizes) => sizes.ContainsKey(\"a\");"
            )
        );

    [Fact]
    public void What_cannot_be_made_safe_is_refused_with_its_reason()
    {
        var errors = _project.Check(
            TestProject.Grain(
                """
                _ = System.Text.RegularExpressions.Regex.IsMatch(text, @"(a)\1"); // PBFT012
                _ = System.Text.RegularExpressions.Regex.IsMatch("a", text); // PBFT012
                _ = ECDsa.Create().SignData(new byte[1], HashAlgorithmName.SHA256); // PBFT002
                _ = MD5.HashData(new byte[1]); // PBFT005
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
                "backreference",
                "Make the pattern a constant",
                "private key",
                "SHA256",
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
    public void Static_constructors_must_not_depend_on_when_they_run() =>
        _project.Check(
            """
            record Ticket { public Guid Id { get; } = Guid.NewGuid(); }
            static class First { public static readonly Ticket Ticket = new(); } // PBFT009
            static class Left { public static readonly int Value = Right.Value + 1; } // PBFT009
            static class Right { public static readonly int Value = Left.Value + 1; } // PBFT009
            public class Sample : ReplicatedGrain { object Run() => (First.Ticket, Left.Value, new Ticket()); }
            """
        );

    [Fact]
    public void Code_that_the_grain_does_not_name_is_checked() =>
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
    public void Injected_services_are_followed() =>
        _project.Check(
            """
            public interface IBasket { int Put(int count); long Price(); }
            public interface IElsewhere { int Get(); }
            public class Basket : IBasket, IDisposable
            {
                readonly string _host = Environment.MachineName;
                readonly List<int> _items = [];
                int _total;
                public int Put(int count) => _total += count; // PBFT010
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
        using var project = new TestProject { NoWarn = [] };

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
