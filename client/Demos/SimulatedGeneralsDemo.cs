using System.Buffers.Binary;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Generals;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// Lets any number of generals and traitors decide between attack and retreat, in a cluster that is simulated in this
/// process.
/// </summary>
internal sealed class SimulatedGeneralsDemo : Demo
{
    private readonly int _generals;
    private readonly int _traitors;
    private readonly ClusterSize _size;
    private readonly ulong _seed;

    /// <param name="generals">n.</param>
    /// <param name="traitors">How many of them are traitors; f by default.</param>
    /// <param name="seed">The seed of the simulation; random by default.</param>
    /// <exception cref="UsageException">There are too few generals, too many, or no loyal one.</exception>
    public SimulatedGeneralsDemo(int generals, int? traitors, ulong? seed)
    {
        if (generals is < 4 or > ClusterSize.MaxReplicas)
        {
            throw new UsageException(
                $"--generals must be 4 to {ClusterSize.MaxReplicas}. Three generals cannot tolerate even one traitor."
            );
        }

        _generals = generals;
        _size = new(generals);
        _traitors = traitors ?? _size.MaxFaulty;
        if (_traitors < 0 || _traitors >= generals)
            throw new UsageException($"--traitors must be 0 to {generals - 1}. At least one general must be loyal.");
        _seed = seed ?? BinaryPrimitives.ReadUInt32LittleEndian(RandomNumberGenerator.GetBytes(sizeof(uint)));
    }

    public override string Name => "generals";

    public override string Summary =>
        $"attack or retreat: {_generals} generals, {_traitors} of them traitors, in a cluster simulated in this process";

    public override string Point =>
        _traitors <= _size.MaxFaulty
            ? "With n = 3f + 1 generals, f traitors cannot keep the loyal ones from the same decision. The first order in the replicated log wins, "
                + "and all loyal generals read the same log."
            : "More than f traitors among n = 3f + 1 generals can outvote the loyal ones. These may then make different decisions, or none at all.";

    /// <summary>Plays the scenario.</summary>
    public async Task PlayAsync(Narrator narrator, CancellationToken cancellationToken)
    {
        var tolerated = _size.MaxFaulty;
        await narrator.StepAsync(
            $"{_generals} generals, each with a replica of its own. {_traitors} are traitors, whose replicas lie. {tolerated} can be tolerated.",
            cancellationToken
        );
        await narrator.SayAsync(
            "Every loyal general proposes: write my order if there is none yet. Then it asks all replicas for the order, and accepts it when f + 1 give the same answer."
        );
        var report = GeneralsRun.Execute(
            [.. Enumerable.Range(0, _generals).Select(LoyalGeneral.OrderOf)],
            _traitors,
            _seed
        );
        var traitors = report.Traitors.ToHashSet();

        await narrator.StepAsync("What the loyal generals heard and decided.", cancellationToken);
        LoyalGeneral[] council =
        [
            .. report.Loyal.Select(static general => new LoyalGeneral(
                general.General,
                general.Order,
                general.Decision is { } decision ? Wording.Of(decision) : null,
                [.. general.Heard.Select(static reply => reply is null ? null : Wording.Of(reply))]
            )),
        ];
        await narrator.ObserveAsync(LoyalGeneral.Describe(council, traitors), LoyalGeneral.ToJson(council, traitors));
        await narrator.ObserveAsync(
            [
                $"it took {Wording.Of(report.Elapsed)} of simulated time, and the traitors lied {report.Lies} times; --seed {_seed} plays the same again",
            ],
            new()
            {
                ["kind"] = "simulation",
                ["simulatedMilliseconds"] = Wording.Milliseconds(report.Elapsed),
                ["lies"] = report.Lies,
                ["seed"] = _seed,
                ["haveOneState"] = report.HaveOneState,
            }
        );

        var agree = LoyalGeneral.Agree(council);
        if (_traitors <= tolerated)
        {
            await narrator.CheckAsync(
                _traitors == 0 || report.Lies > 0,
                _traitors == 0 ? "nobody lied" : "the traitors did lie"
            );
            await narrator.CheckAsync(
                agree,
                $"all {council.Length} loyal generals make the same decision: {council[0].Decision ?? "nothing"}"
            );
            await narrator.CheckAsync(report.HaveOneState, "the loyal generals' replicas have the same state");
            return;
        }

        string[] decisions =
        [
            .. council
                .GroupBy(static general => general.Decision ?? "nothing")
                .Select(static group => $"{group.Count()} {group.Key}"),
        ];
        await narrator.SayAsync(
            agree
                ? "The loyal generals agree this time, but nothing guarantees that. With another seed they may not."
                : $"The loyal generals do not agree on an order: {string.Join(", ", decisions)}. That is what {_traitors} traitors among {_generals} can do."
        );
    }
}
