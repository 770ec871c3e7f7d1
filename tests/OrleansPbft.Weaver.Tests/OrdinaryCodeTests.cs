using Microsoft.CodeAnalysis;
using Mono.Cecil;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Ordinary grain code passes the weaver's check, and behaves the same after weaving.</summary>
public sealed class OrdinaryCodeTests : IDisposable
{
    private const string Program = """
        public enum Color { Red, Green }
        public abstract record Entry(string Name);
        public record Thing(string Name, decimal Price, Color Color = Color.Green) : Entry(Name);
        public readonly record struct Point(int X, int Y);
        public class Refused(string reason) : Exception(reason);
        public class Sample : ReplicatedGrain
        {
            static readonly ImmutableArray<string> Stop = [" on ", " the "];
            static readonly ImmutableSortedDictionary<string, int> Fees = new Dictionary<string, int> { ["a"] = 1 }.ToImmutableSortedDictionary();

            public static object Run() => string.Join("|", Text().Concat(Collections()).Concat(Numbers()).Append(Tasks().Result));

            static IEnumerable<object> Text()
            {
                var builder = new StringBuilder("Go on the road");
                foreach (var word in Stop) builder.Replace(word, " ");
                builder.Append(' ').Append(5).Append($" {1.5:F2} {Color.Red,8}").AppendFormat("{0}{1}", 1, 2).Insert(0, "x");
                var text = builder.ToString().Trim().ToLower();
                yield return text.Split(' ', StringSplitOptions.RemoveEmptyEntries)[0][1..] + text.Length + 'c';
                yield return string.Format("{0:N1} {1} {2} {3}", 1.25m, text.Contains("road"), text.IndexOf("road"), text.PadLeft(40));
                yield return text switch { "a" or "b" or "c" or "d" or "e" or "f" or "g" => 1, _ => text.Count(char.IsDigit) };
                yield return Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(text))) + "ab"u8.Length + text.AsSpan(1, 2).ToString();
                yield return Enum.Parse<Color>("Red") + string.Concat(text.Reverse()) + text.Equals("A", StringComparison.OrdinalIgnoreCase);
            }

            static IEnumerable<object> Collections()
            {
                List<Thing> things = [new("b", 2), new("a", 1)];
                Thing[] copy = [.. things, things[0] with { Price = 3 }];
                IReadOnlyList<int> one = [1], more = [1, 2, .. one];
                things.RemoveAll(thing => thing == copy[2]);
                things.Sort((x, y) => x.Price.CompareTo(y.Price));
                var board = new int[2, 2] { { -1, 2 }, { 3, 4 } };
                var table = copy.GroupBy(thing => thing.Name).ToDictionary(group => group.Key, group => group.Sum(thing => thing.Price));
                foreach (var (key, value) in table) yield return new { key, value };
                foreach (var key in table.Keys) yield return table.GetValueOrDefault(key) + Fees.GetValueOrDefault(key);
                var queue = new Queue<Point>([new(1, 2)]);
                yield return (queue.Dequeue(), board[1, 0], more.Count, copy.Contains(things[0]), copy[1..].Length, new Stack<int>(more).Pop());
                yield return things.Join(copy, x => x.Name, y => y.Name, (x, y) => y).Skip(1).Take(2).ToImmutableList().Add(copy[0])[0];
                yield return new[] { "1", "2" }.Select(int.Parse).Where(new HashSet<int> { 2 }.Contains).Cast<int>().Average();
                yield return string.Concat(more.ToImmutableHashSet().Order()) + table.ToImmutableDictionary().GetValueOrDefault("a");
                yield return new SortedDictionary<int, string> { [2] = "b", [1] = "a" }.First().Value + new LinkedList<int>(more).Last.Value;
            }

            static IEnumerable<object> Numbers() =>
            [
                Math.Round(2.675m * 3, 2, MidpointRounding.ToEven), Math.Max(0, (int)Math.Ceiling(1.5)), (int?)null ?? 4,
                BigInteger.Pow(10, 30) / 7 % 1000 + 1, new Random(1).Next(10), Guid.Parse(Guid.Empty.ToString("N")),
                DateTimeOffset.Parse("2030-03-01T10:00:00+02:00").AddDays(1) - DateTimeOffset.UnixEpoch > TimeSpan.FromHours(1),
                new DateOnly(2030, 3, 1).DayOfWeek, typeof(Thing).Name,
            ];

            static async Task<object> Tasks()
            {
                try { throw new Refused(nameof(Tasks)); }
                catch (Refused refused) when (refused.Message.Length > 0) { await Task.CompletedTask.ConfigureAwait(false); }
                finally { await ValueTask.CompletedTask; }
                return (await Task.WhenAll(Task.FromResult(1), ValueTask.FromResult(2).AsTask())).Sum();
            }
        }
        """;

    private readonly TestProject _project = new();

    public void Dispose() => _project.Dispose();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(OptimizationLevel.Debug)]
    [InlineData(OptimizationLevel.Release)]
    public void Ordinary_code_has_the_same_result_before_and_after_weaving(OptimizationLevel level)
    {
        _project.Optimization = level;
        System.Globalization.CultureInfo.CurrentCulture = System.Globalization.CultureInfo.InvariantCulture;
        var options = _project.Compile("Grains", Program);
        var expected = _project.Load("Run")();

        Assert.Empty(AssemblyWeaver.Run(options));

        Assert.Equal(expected, _project.Load("Run")());
        Assert.Equal(expected, Metered.Run(_project.Load("Run")).Result);
        var woven = File.ReadAllBytes(options.Assembly);
        Assert.Empty(AssemblyWeaver.Run(options)); // as a later build does, if only a reference has changed
        Assert.Equal(woven, File.ReadAllBytes(options.Assembly));
    }

    [Fact]
    public void The_model_of_Orleans_is_allowed() =>
        _project.Check(
            """
            public interface INamed { Task<string> Name(); }
            public interface IRoom : IReplicatedGrain, IGrainWithStringKey, INamed { Task Enter(IRoom from); }
            public class Balance { public int Value { get; set; } }
            public class Sample(
                IGrainFactory grains, TimeProvider clock, ILogger<Sample> log, IOptions<Balance> options,
                IPersistentState<Balance> stored, Orleans.Transactions.Abstractions.ITransactionalState<Balance> balance
            ) : ReplicatedGrain
            {
                static readonly Action<ILogger, int, Exception> Visited = LoggerMessage.Define<int>(LogLevel.Debug, 1, "{Count}");
                [NonSerialized] int _visits;

                public async Task Run(IAddressable self, IGrainBase grain, DeactivationReason reason, CancellationToken token)
                {
                    token.ThrowIfCancellationRequested();
                    var room = grains.GetGrain<IRoom>(self.GetPrimaryKeyString());
                    room.Enter(room.AsReference<IRoom>()).Ignore();
                    log.LogInformation("{Name} {Id} {At}", await room.Name(), room.GetGrainId().Key, clock.GetUtcNow());
                    await room.Name().ContinueWith(name => name.Result.Length);
                    grain.DeactivateOnIdle();
                    _ = (self.Cast<IRoom>().GetPrimaryKey(), self.GetPrimaryKeyLong(out _), grains.GetGrain<IRoom>(self.GetGrainId()));
                    Visited(log, ++_visits, null);
                    stored.State.Value = stored.RecordExists ? options.Value.Value : reason.Description.Length;
                    await stored.WriteStateAsync();
                    await balance.PerformUpdate(state => state.Value += 1);
                    await Orleans.Transactions.Abstractions.TransactionalStateExtensions.PerformUpdate(balance, state => { });
                }
            }
            """
        );

    [Fact]
    public void The_clock_and_random_values_are_redirected()
    {
        var options = _project.Compile(
            "Grains",
            TestProject.Grain(
                "",
                "object All() => (DateTime.UtcNow, DateTimeOffset.UtcNow, Guid.NewGuid(), System.Random.Shared, new Random(), TimeProvider.System);"
            )
        );

        Assert.Empty(AssemblyWeaver.Run(options));

        using var module = ModuleDefinition.ReadModule(options.Assembly);
        Assert.Equal(
            ["UtcNow", "UtcNowOffset", "NewGuid", "SharedRandom", "NewRandom", "Time"],
            module
                .GetType("Sample")
                .Methods.Single(static method => method.Name == "All")
                .Body.Instructions.Select(static instruction => instruction.Operand)
                .OfType<MethodReference>()
                .Where(static called => called.DeclaringType.FullName == RuntimeLibrary.Environment)
                .Select(static called => called.Name)
        );
    }
}
