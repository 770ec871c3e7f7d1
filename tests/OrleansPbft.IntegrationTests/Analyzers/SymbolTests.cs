namespace OrleansPbft.Analyzers.Tests;

public sealed class SymbolTests
{
    [Theory]
    [InlineData(
        "_ = {|PBFT001:DateTime.UtcNow|}.Ticks + {|PBFT001:DateTimeOffset.Now|}.Ticks + {|PBFT001:Environment.TickCount64|};"
    )]
    [InlineData("_ = TimeProvider.System.{|PBFT001:GetUtcNow|}();")]
    [InlineData("_ = Guid.{|PBFT002:NewGuid|}();")]
    [InlineData("_ = {|PBFT002:new Random()|}.Next() + {|PBFT002:Random.Shared|}.Next();")]
    [InlineData("Thread.{|PBFT003:Sleep|}(1);")]
    [InlineData("_ = Task.{|PBFT003:Run|}(() => 1).GetAwaiter().GetResult();")]
    [InlineData("_ = File.{|PBFT004:ReadAllText|}(command.Text);")]
    [InlineData("using var reader = {|PBFT004:new StreamReader(command.Text, true)|};")]
    [InlineData("Console.{|PBFT004:WriteLine|}(command);")]
    [InlineData("_ = {|PBFT005:Environment.MachineName|};")]
    [InlineData("_ = command.Amount.ToString(CultureInfo.{|PBFT005:GetCultureInfo|}(\"tr\"));")]
    [InlineData("_ = {|PBFT005:TimeZoneInfo.Local|};")]
    [InlineData("_ = DateTime.{|PBFT005:Parse|}(command.Text);")]
    [InlineData("_ = new StringBuilder().{|PBFT005:AppendLine|}(command.Text);")]
    [InlineData("_ = Math.{|PBFT006:Pow|}(command.Number, 2) + MathF.{|PBFT006:Sin|}(1) + double.{|PBFT006:Exp|}(1);")]
    [InlineData(
        "_ = command.Text.{|PBFT007:GetHashCode|}() ^ command.{|PBFT007:GetHashCode|}() ^ HashCode.{|PBFT007:Combine|}(1);"
    )]
    [InlineData("foreach (var item in new[] { command.Text }.{|PBFT007:ToFrozenSet|}()) state.Put(item, 1);")]
    [InlineData("state.Put(\"a\", string.Join(' ', new[] { command.Text }.{|PBFT007:ToFrozenSet|}()));")]
    [InlineData("state.Put(\"a\", state.Get<ImmutableDictionary<string, int>>(\"a\").{|PBFT007:SetItem|}(\"b\", 1));")]
    [InlineData("_ = command.Text.{|PBFT008:StartsWith|}(\"a\") || command.Text.{|PBFT008:CompareTo|}(\"a\") < 0;")]
    [InlineData("_ = new[] { command }.{|PBFT008:OrderBy|}(each => each.Text).{|PBFT008:ThenBy|}(each => each.Text);")]
    [InlineData(
        "SortedSet<string> sorted = {|PBFT008:[command.Text]|}; string[] all = [.. new[] { command.Text }.{|PBFT007:ToFrozenSet|}()];"
    )]
    [InlineData(
        "DateTimeOffset time = {|PBFT005:DateTime.MinValue|}; _ = {|PBFT005:new DateTimeOffset(time.DateTime)|};"
    )]
    [InlineData("_ = {|PBFT008:new SortedDictionary<string, int>()|}; new List<string>().{|PBFT008:Sort|}();")]
    [InlineData("_ = new[] { command.Text }.{|PBFT007:ToFrozenSet|}().Any();")]
    [InlineData("_ = new[] { command }.{|PBFT008:OrderBy|}(each => (each.Amount, each.Text));")]
    [InlineData("_ = Aes.{|PBFT011:Create|}();")]
    public Task What_differs_between_replicas_is_named(string statements) => Source.CheckApplyAsync(statements);

    [Theory]
    [InlineData(
        "_ = context.Timestamp.Plus(TimeSpan.FromMinutes(5)) > context.Timestamp || DateTime.UnixEpoch.AddDays(1) > DateTime.MinValue;"
    )]
    [InlineData("_ = nameof(DateTime.Now) + typeof(Thread) + Guid.Empty + new Guid(1, 2, 3, new byte[8]);")]
    [InlineData("_ = new Random((int)context.Seed).Next();")]
    [InlineData("lock (this) _ = Path.Combine(command.Text, \"b\");")]
    [InlineData(
        "using var reader = new StreamReader(new MemoryStream(), Encoding.UTF8); using var text = new StringReader(reader.ReadToEnd());"
    )]
    [InlineData(
        "_ = 1.5m.ToString(\"C\") + 1.5.ToString(CultureInfo.CurrentCulture) + $\"{command.Number:N2}\" + double.Parse(command.Text);"
    )]
    [InlineData(
        "_ = Math.Abs(-1) + Math.Min(1, 2) + Math.Round(1.5) + Math.Floor(1.5) + Math.Sqrt(2) + MathF.Sqrt(2) + (double)decimal.Round(1.5m);"
    )]
    [InlineData("_ = new StringBuilder().Append(command.Text).Append('\\n').AppendFormat(\"{0}\", 1.5).ToString();")]
    [InlineData("foreach (var (key, value) in new Dictionary<string, int> { [\"a\"] = 1 }) state.Put(key, value);")]
    [InlineData("foreach (var item in new HashSet<Command>()) state.Put(item.Text, item with { Amount = 1 });")]
    [InlineData(
        "_ = new[] { command }.GroupBy(each => each.Text).Where(group => group.Any()).Select(group => group.Sum(each => each.Amount)).ToList();"
    )]
    [InlineData("_ = new[] { command.Text }.ToFrozenSet().Contains(\"a\");")]
    [InlineData(
        "IReadOnlyDictionary<string, int> table = new Dictionary<string, int>().ToFrozenDictionary(); _ = table[\"a\"];"
    )]
    [InlineData("_ = 5.GetHashCode() + command.Amount.GetHashCode();")]
    [InlineData(
        "_ = command.Text.StartsWith('a') || command.Text.StartsWith(\"a\", StringComparison.Ordinal) || command.Text.Contains(\"a\") || command.Text == \"a\";"
    )]
    [InlineData(
        "_ = new[] { command }.OrderBy(each => each.Amount).ThenBy(each => each.Text, StringComparer.Ordinal).ToDictionary(each => each.Text);"
    )]
    [InlineData(
        "_ = new SortedDictionary<int, string>(); _ = new SortedSet<string>(StringComparer.Ordinal); new List<int>().Sort();"
    )]
    [InlineData(
        "_ = System.Text.Json.JsonSerializer.Serialize(command); _ = System.Text.Json.JsonSerializer.Deserialize<Command>(\"{}\");"
    )]
    public Task What_is_the_same_on_all_replicas_is_not(string statements) => Source.CheckApplyAsync(statements);

    [Fact]
    public Task A_trusted_method_is_not_checked() =>
        Source.CheckApplyAsync(
            "_ = Trusted() + Other();",
            """
            [OrleansPbft.ReplicatedGrains.Trusted] private static int Trusted() => Environment.ProcessorCount;
            private static int Other() => {|PBFT005:Environment.ProcessorCount|};
            """
        );
}
