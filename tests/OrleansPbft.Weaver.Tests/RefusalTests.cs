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
                _ = System.Text.Json.JsonSerializer.Serialize(names); // PBFT012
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
                void Notify(IWatcher watcher) => watcher.Notify(); // PBFT014
                object Context() => RequestContext.Get("user"); // PBFT014
                object Timer(IGrainBase grain) => grain.RegisterGrainTimer(() => Task.CompletedTask, default, default); // PBFT014
            }
            """
        );

        Assert.All(errors.Zip(["IReplicatedGrain", "Publish", "Caller", "RegisterOrUpdateReminder"]), static pair =>
            Assert.Contains(pair.Second, pair.First.Message)
        );
    }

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
            static class Hashed { public static readonly ImmutableHashSet<string> Words = ["a"]; } // PBFT007
            public class Sample : ReplicatedGrain
            {
                int A() => Tables.Count; // PBFT009
                object B() => Tables.Roles; // PBFT009
                object C() => Tables.Holders; // PBFT009
                object D() => Tables.Any; // PBFT009
                object E() => (Tables.Rate, Tables.Words);
                bool F(string text) => Hashed.Words.Any(word => word == text); // PBFT007
            }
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
