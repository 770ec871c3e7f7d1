using System.Text.RegularExpressions;
using Ardalis.GuardClauses;
using FluentValidation;
using Microsoft.Extensions.DependencyInjection;
using NodaTime;
using Orleans.Concurrency;
using OrleansPbft;
using Stateless;

[assembly: TrustedAssembly("Ardalis.GuardClauses")]
[assembly: TrustedAssembly("FluentValidation")]
[assembly: TrustedAssembly("Stateless")]

// Claims on a motor policy, written as one would without replicas.
namespace OrleansPbft.ReplicatedGrains.Tests.Insurance;

public enum ClaimStatus
{
    Reported,
    Assessed,
    Paid,
    Rejected,
}

public enum ClaimAction
{
    Assess,
    Pay,
    Reject,
}

[GenerateSerializer]
public readonly record struct ClaimId(Guid Value);

public sealed record Report(string Plate, string Peril, LocalDate Occurred, decimal Amount, string Email)
{
    /// <summary>A list is compared by reference. The build must see that the static validator holds no report.</summary>
    public List<string> Witnesses { get; } = [];
}

public sealed class Claim(Report report, NodaTime.Instant reported, LocalDate due)
{
    public Report Report => report;

    public NodaTime.Instant Reported => reported;

    public LocalDate Due => due;

    public ClaimStatus Status { get; set; }

    public decimal Payout { get; set; }
}

public interface IPolicy : IReplicatedGrain, IGrainWithStringKey
{
    Task Issue(string start, int months);

    Task<ClaimId> File(string plate, string peril, string occurred, decimal amount, string email);

    Task<decimal> Act(ClaimId id, ClaimAction action);

    [ReadOnly]
    Task<List<string>> Latest(int count);
}

public sealed partial class ReportValidator : AbstractValidator<Report>
{
    [GeneratedRegex("^[A-Z]{1,3}-[A-Z]{1,2} [1-9][0-9]{0,3}$")]
    private static partial Regex Plate { get; }

    public ReportValidator()
    {
        RuleFor(report => report.Plate)
            .NotEmpty()
            .Must(plate => Plate.IsMatch(plate))
            .WithMessage("That is no number plate.");
        RuleFor(report => report.Peril).Must(Policy.Covers);
        RuleFor(report => report.Amount).GreaterThan(0).LessThanOrEqualTo(100_000);
        RuleFor(report => report.Email).EmailAddress();
    }
}

public sealed class Policy([FromKeyedServices("claims")] IReplicatedDictionary<ClaimId, Claim> claims)
    : ReplicatedGrain,
        IPolicy
{
    private static readonly ReportValidator Validator = new();
    private static readonly DateTimeZone Zone = DateTimeZoneProviders.Tzdb["Europe/Berlin"];
    private static readonly IsoDayOfWeek[] Weekend = [IsoDayOfWeek.Saturday, IsoDayOfWeek.Sunday];
    private static readonly Dictionary<string, decimal> Deductibles = new()
    {
        ["glass"] = 150,
        ["theft"] = 500,
        ["hail"] = 300,
    };

    private LocalDate _start;
    private Period _term = Period.Zero;

    public static bool Covers(string peril) => Deductibles.ContainsKey(peril);

    public Task Issue(string start, int months)
    {
        Guard.Against.NullOrWhiteSpace(start);
        Guard.Against.OutOfRange(months, nameof(months), 1, 36);
        (_start, _term) = (NodaTime.Text.LocalDatePattern.Iso.Parse(start).Value, Period.FromMonths(months));
        return Task.CompletedTask;
    }

    public Task<ClaimId> File(string plate, string peril, string occurred, decimal amount, string email)
    {
        var report = new Report(plate, peril, LocalDate.FromDateOnly(DateOnly.Parse(occurred, null)), amount, email);
        Validator.ValidateAndThrow(report);
        if (!new DateInterval(_start, _start.Plus(_term)).Contains(report.Occurred))
            throw new InvalidOperationException($"{Key} did not cover {report.Occurred:uuuu-MM-dd}.");
        var now = NodaTime.Instant.FromDateTimeOffset(Now);
        var due = now.InZone(Zone).Date.PlusDays(30);
        while (Weekend.Contains(due.DayOfWeek))
            due = due.PlusDays(1);
        var id = new ClaimId(Guid.CreateVersion7());
        claims.Add(id, new(report, now, due));
        return Task.FromResult(id);
    }

    public Task<decimal> Act(ClaimId id, ClaimAction action)
    {
        var claim = claims[id];
        var machine = new StateMachine<ClaimStatus, ClaimAction>(() => claim.Status, status => claim.Status = status);
        machine
            .Configure(ClaimStatus.Reported)
            .Permit(ClaimAction.Assess, ClaimStatus.Assessed)
            .Permit(ClaimAction.Reject, ClaimStatus.Rejected);
        machine
            .Configure(ClaimStatus.Assessed)
            .OnEntry(() => claim.Payout = Math.Max(0, claim.Report.Amount - Deductibles[claim.Report.Peril]))
            .PermitIf(ClaimAction.Pay, ClaimStatus.Paid, () => claim.Payout > 0);
        machine.Fire(action);
        return Task.FromResult(claim.Payout);
    }

    public Task<List<string>> Latest(int count) =>
        Task.FromResult(
            claims
                .Values.Reverse()
                .Take(count)
                .Select(claim => $"{claim.Report.Peril} {claim.Status} due {claim.Due:uuuu-MM-dd}")
                .ToList()
        );
}
