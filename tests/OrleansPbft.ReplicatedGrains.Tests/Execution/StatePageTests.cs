using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Lists and queries return each grain's state with its key, whatever the state's size.</summary>
public sealed class StatePageTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Deed));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_pages_have_each_state_once_and_equal_the_single_reads(bool usesIndex)
    {
        int[] sizes = [1, 40_000, 40_000, 40_000, 2, 300_000, 20_000, 3];
        foreach (var (number, size) in sizes.Index())
            await _tester.GetGrain<IDeed>($"{number}").Issue("ada", number == 6 ? '\u0001' : 'x', size);
        _tester.SignInAs("audrey", "auditor");

        List<StatePage> pages = [];
        do
        {
            var after = pages.LastOrDefault()?.Next;
            pages.Add(
                usesIndex
                    ? await _tester.FindStatesAsync(IDeed.ByOwner, ValueRange.Of("ada"), after, 100, Cancelled)
                    : await _tester.ListStatesAsync<IDeed>(after, 100, Cancelled)
            );
        } while (pages[^1].Next is not null);

        Assert.Equal(
            ["0 1 2", "3 4", "5", "6", "7"],
            pages.Select(static page => string.Join(' ', page.Grains.Select(static grain => grain.Key)))
        );
        foreach (var grain in pages.SelectMany(static page => page.Grains))
        {
            var single = (await _tester.GetStateAsync<IDeed>(grain.Key, Cancelled))!.Value;
            Assert.True(single.TryGetProperty("$waiting", out _));
            Assert.Equal("$fields", Assert.Single(grain.State.EnumerateObject()).Name);
            Assert.Equal(TextOf(single), TextOf(grain.State));
        }
    }

    [Fact]
    public async Task An_owner_gets_its_own_states_and_a_page_with_another_one_fails()
    {
        await _tester.GetGrain<IDeed>("a").Issue("ada", 'a', 1);
        await _tester.GetGrain<IDeed>("b").Issue("bob", 'b', 1);
        _tester.SignInAs("ada");

        var own = await _tester.FindStatesAsync(IDeed.ByOwner, ValueRange.Of("ada"), cancellationToken: Cancelled);

        Assert.Equal("a", TextOf(Assert.Single(own.Grains).State));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _tester.ListStatesAsync<IDeed>(null, 9, Cancelled));
    }

    [Fact]
    public async Task A_large_state_is_read_anew_after_each_change()
    {
        var deed = _tester.GetGrain<IDeed>("a");
        _tester.SignInAs("ada");

        foreach (var letter in "aaba")
        {
            await deed.Issue("ada", letter, 300_000);
            Assert.Equal(new(letter, 300_000), TextOf((await _tester.GetStateAsync<IDeed>("a", Cancelled))!.Value));
        }
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData('x')]
    [InlineData('\u0001')] // six bytes of JSON
    public async Task The_largest_state_can_be_read(char letter)
    {
        const int Step = 500_000;
        var deed = _tester.GetGrain<IDeed>("a");
        await deed.Issue("ada", letter, 0);
        var length = 0;
        while (await Record.ExceptionAsync(() => deed.Append(letter, Step)) is null)
            length += Step;
        _tester.SignInAs("ada");

        var state = await _tester.GetStateAsync<IDeed>("a", Cancelled);

        Assert.True(length >= 3_000_000, $"The grain has stored only {length} characters.");
        Assert.Equal(new string(letter, length), TextOf(state!.Value));
    }

    private static string? TextOf(System.Text.Json.JsonElement state) =>
        state.GetProperty("$fields").GetProperty("text").GetString();

    public interface IDeed : IReplicatedGrain, IGrainWithStringKey
    {
        static IndexName<IDeed> ByOwner => new(nameof(Deed.Owner));

        Task Issue(string owner, char letter, int count);

        Task Append(char letter, int count);
    }

    [AllowRead(GrainData.Keys)]
    [AllowRead(GrainData.State, Roles = "auditor"), AllowRead(GrainData.State, OwnerOnly = true)]
    public sealed class Deed : ReplicatedGrain, IDeed, IRemindable
    {
        private string _text = "";

        [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
        public string Owner { get; private set; } = "";

        protected override IEnumerable<string> Owners => [Owner];

        public Task Issue(string owner, char letter, int count)
        {
            (Owner, _text) = (owner, new(letter, count));
            return RegisterOrUpdateReminder("review", TimeSpan.FromDays(1), Timeout.InfiniteTimeSpan);
        }

        public Task Append(char letter, int count) => Task.FromResult(_text += new string(letter, count));

        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
    }
}
