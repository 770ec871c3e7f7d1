using System.Text;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The members choose whether a migrated value's past stays readable. All other removed data stays hidden.</summary>
public sealed class PastChoiceTests
{
    private const string Converted = "field:Jar.0";
    private const string Keep = PastChoice.Keep + Converted;
    private const string Hide = PastChoice.Hide + Converted;
    private const string Amount = "987654";
    private const string Secret = "gout";

    private static readonly ClientId Auditor = new(8);

    private ExecutedGrains _grains = null!;

    [Alias("Jar")]
    public interface IJar : IReplicatedGrain, IGrainWithStringKey
    {
        [AllowAnonymous]
        Task Fill(long cents, string note);
    }

    private string History =>
        Encoding.UTF8.GetString(
            _grains.Service.Query(GrainCall.ReadHistory("Jar", "a", new()).Encode(), Auditor).Result.Data.Span
        );

    [Theory]
    [InlineData(Keep, true)]
    [InlineData(Hide, false)]
    [InlineData("*", false)]
    public void The_choice_decides_on_histories_and_the_ledger_and_outlasts_its_consent(string choice, bool isKept)
    {
        var call = Start<InCents>();

        Upgrade<InEuros>(Converted, choice);
        Upgrade<InEuros>();

        AssertPast(call, isKept);
        Assert.Equal(new() { [Converted] = isKept }, _grains.Service.Preview(_grains.Service.State).Pasts);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void An_earlier_consent_means_hidden_until_the_members_change_that(int format)
    {
        var call = Start<InCents>(format);
        Upgrade<InEuros>(Converted);
        AssertPast(call, isKept: false);

        _grains = _grains.UpgradeTo(_grains.State.Options with { FormatVersion = 3 }, [Converted], typeof(InEuros));
        _grains.RunScheduled();
        AssertPast(call, isKept: false);
        Upgrade<InEuros>(Keep);
        AssertPast(call, isKept: true);
        Upgrade<InEuros>(Hide);
        AssertPast(call, isKept: false);
    }

    [Fact]
    public void A_kept_past_exposes_no_other_removal()
    {
        var call = Start<InCents>();

        Upgrade<WithoutNote>("*", Keep);

        Assert.Contains(Amount, History);
        Assert.DoesNotContain(Secret, History);
        Assert.False(_grains.IsInLedgerFor(Auditor, call));
    }

    [Fact]
    public void A_later_conversion_hides_no_call_that_followed_an_earlier_removal()
    {
        var early = Start<InCents>();
        Upgrade<OnlyCents>("*");
        var between = Fill();

        Upgrade<WithoutNote>(Converted, Keep);

        Assert.Equal((false, true), (_grains.IsInLedgerFor(Auditor, early), _grains.IsInLedgerFor(Auditor, between)));
        Assert.DoesNotContain(Secret, History);
    }

    [Theory]
    [InlineData(PastChoice.Keep, true)]
    [InlineData(PastChoice.Hide, false)]
    public void A_member_keeps_its_choice_if_its_class_is_renamed_and_then_converted_too(string choice, bool isKept)
    {
        Start<WithBox>();
        Upgrade<WithNewBox>("*", choice + "member:Jar.NewBox.note");
        Upgrade<WithCrate>();
        Assert.Equal(isKept, History.Contains(Secret, StringComparison.Ordinal));

        Upgrade<WithoutBox>("*", PastChoice.Keep + "state:Jar.box");

        Assert.Equal(isKept, History.Contains(Secret, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Choose whether the past of these migrated values stays readable")]
    [InlineData("cannot be both kept and hidden", Keep, Hide)]
    [InlineData($"field:Jar.1 is no migrated value. These are: {Converted}.", Keep, "keep-past:field:Jar.1")]
    public async Task The_check_refuses_a_missing_or_wrong_choice(string refusal, params string[] choices)
    {
        var old = new ReplicatedGrainTester(typeof(InCents));
        await old.GetGrain<IJar>("a").Fill(1, Secret);
        var next = new ReplicatedGrainTester(typeof(WithoutNote));

        var thrown = Assert.Throws<InvalidDataException>(() =>
            next.Import(old.Export(), [Converted, "field:Jar.1", .. choices])
        );

        Assert.Contains(refusal, thrown.Message);
    }

    [Fact]
    public void An_import_asks_for_the_choice_and_carries_an_earlier_one()
    {
        Start<InCents>();
        Assert.Contains("--keep-past", Assert.Throws<InvalidDataException>(() => Import()).Message);
        Assert.Contains($"The past of {Converted} stays readable.", Import(Keep));

        Upgrade<InEuros>(Converted, Keep);

        Assert.Contains($"The past of {Converted} stays readable.", Import());

        string[] Import(params string[] choices)
        {
            var file = Path.GetTempFileName();
            try
            {
                File.WriteAllText(file, TestReplica.Export(_grains.Service.State));
                var import = ImportTests.CreateImport([typeof(InEuros)]);
                (import.AllowsRemovals, import.PastChoices) = (true, choices);
                return import.Run(file, allowsDefaults: true).Report;
            }
            finally
            {
                File.Delete(file);
            }
        }
    }

    private void AssertPast(OperationResult call, bool isKept)
    {
        Assert.Contains(Secret, History);
        Assert.Equal(isKept, History.Contains(Amount, StringComparison.Ordinal));
        Assert.Equal(isKept, _grains.IsInLedgerFor(Auditor, call));
    }

    private OperationResult Start<TJar>(int format = FormatVersions.Newest)
    {
        ProtocolOptions options = new()
        {
            Cluster = new(4),
            LedgerMiB = 16,
            FormatVersion = format,
        };
        _grains = new(replicas: 1, options, new ServiceCollection(), typeof(TJar));
        _grains.Call(GrainCall.SetRoles($"{Auditor}", "auditor", ["auditor"]));
        return Fill();
    }

    private OperationResult Fill() =>
        _grains.Call(ExecutedGrains.CallOf<IJar>(nameof(IJar.Fill), 987654, Secret) with { Grain = "Jar" });

    private void Upgrade<TJar>(params string[] consents)
    {
        _grains = _grains.UpgradeTo(consents, typeof(TJar));
        _grains.Wait(TimeSpan.FromMinutes(1));
        _grains.Poll();
        _grains.RunScheduled();
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor")]
    public abstract class Jar : ReplicatedGrain, IJar
    {
        public virtual Task Fill(long cents, string note) => Task.CompletedTask;
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor")]
    public sealed class InCents : ReplicatedGrain, IJar
    {
        [Id(0)]
        public long Cents { get; set; }

        [Id(1)]
        public string? Note { get; set; }

        public Task Fill(long cents, string note) => Task.FromResult((Cents, Note) = (Cents + cents, note));
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor"), Retired(1)]
    public sealed class OnlyCents : ReplicatedGrain, IJar
    {
        [Id(0)]
        public long Cents { get; set; }

        public Task Fill(long cents, string note) => Task.FromResult(Cents += cents);
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor"), Retired(0)]
    public sealed class InEuros : ReplicatedGrain, IJar
    {
        [Id(1)]
        public string? Note { get; set; }

        [Id(2)]
        public decimal Euros { get; set; }

        public Task Fill(long cents, string note) => Task.CompletedTask;

        [Migration(1)]
        public void Convert([FromField(0)] long cents) => Euros = cents / 100m;
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor"), Retired(0), Retired(1)]
    public sealed class WithoutNote : ReplicatedGrain, IJar
    {
        [Id(2)]
        public decimal Euros { get; set; }

        public Task Fill(long cents, string note) => Task.CompletedTask;

        [Migration(1)]
        public void Convert([FromField(0)] long cents) => Euros = cents / 100m;
    }

    public sealed class Box
    {
        public string? Note { get; set; }
    }

    [Retired("Note")]
    public sealed class NewBox
    {
        public int Length { get; set; }
    }

    [Retired("Note")]
    public sealed class Crate
    {
        public int Length { get; set; }
    }

    public sealed class WithBox([PersistentState("box")] IPersistentState<Box> box) : Jar
    {
        public override Task Fill(long cents, string note)
        {
            box.State.Note = note;
            return box.WriteStateAsync();
        }
    }

    public sealed class WithNewBox([PersistentState("box")] IPersistentState<NewBox> box) : Jar
    {
        [Migration(1)]
        public Task Measure([FromField("Note", State = "box")] string? note)
        {
            box.State.Length = note?.Length ?? 0;
            return box.WriteStateAsync();
        }
    }

    public sealed class WithCrate([PersistentState("box")] IPersistentState<Crate> box) : Jar
    {
        public override Task Fill(long cents, string note) => box.WriteStateAsync();
    }

    [RetiredState("box")]
    public sealed class WithoutBox : Jar
    {
        public int Length { get; set; }

        [Migration(2)]
        public void Unpack([FromState("box")] Crate box) => Length = box.Length;
    }
}
