using static System.FormattableString;

namespace OrleansPbft.Admin;

/// <summary>Diagnoses a circle, for <c>doctor --circle</c>.</summary>
/// <finding codes="host-stopped host-problem rolled-back">
/// A circle's host runs no calls, reports a problem, or the cluster has lost calls that the host saw settled.
/// </finding>
/// <finding codes="party-silent party-differs party-unapproved">
/// A party leaves calls unconfirmed, has confirmed another outcome in the last 100 batches, or has not approved a
/// renewal.
/// </finding>
internal static class CircleFindings
{
    public static List<Finding> Of(CircleStatusDocument circle) => [.. OfHost(circle), .. OfParties(circle)];

    private static Finding[] OfHost(CircleStatusDocument circle) =>
        circle.State switch
        {
            "Running" when circle.Problem is null => [],
            "Running" => [new("host-problem", null, circle.Problem, "The host still confirms calls, if it can.")],
            "RolledBack" =>
            [
                new(
                    "rolled-back",
                    null,
                    circle.Problem!,
                    "Ask the cluster's members whether they have recovered it. If so, 'pbft grains circle accept-rollback' sets your copy aside, and continues without the lost calls."
                )
                {
                    IsError = true,
                },
            ],
            _ =>
            [
                new(
                    "host-stopped",
                    null,
                    $"This host runs no calls. Its state is {circle.State}. {circle.Problem}".TrimEnd(),
                    circle.State == "Stopped" ? "Restart it with the right charter and build." : "Wait for it."
                )
                {
                    IsError = true,
                },
            ],
        };

    private static IEnumerable<Finding> OfParties(CircleStatusDocument circle)
    {
        var isFrozen = circle.Parties.Count(static party => !party.IsSilent) < circle.Needed;
        foreach (var party in circle.Parties.OrderByDescending(static party => party.IsSilent))
        {
            if (party.IsSilent)
                yield return new(
                    "party-silent",
                    null,
                    Invariant($"{party.Name} is silent: it has confirmed nothing after batch {party.Confirmed}."),
                    !party.IsAwaited && circle.Parties.Any(static other => other.IsAwaited)
                            ? $"{party.Name} has approved a renewal. If its host runs another build, it confirms nothing until the others approve too. Otherwise ask it to start its host."
                        : circle.State == "Renewing" ? $"{party.Name} may still encrypt the rows, or be down."
                        : $"Ask {party.Name} to start its host, or to read its log. Waiting calls then run, and can be repeated with their ids."
                )
                {
                    IsError = isFrozen,
                };
            if (party.IsAwaited)
                yield return new(
                    "party-unapproved",
                    null,
                    $"{party.Name} has not approved the renewal that another party wants.",
                    $"If it agrees, {party.Name} runs 'pbft grains circle host' with the next --charter. If it has, its log says what it refuses."
                );
            if (party.Differed is { } batch)
                yield return new(
                    "party-differs",
                    null,
                    Invariant($"{party.Name} has confirmed another outcome for batch {batch}."),
                    AdviseOnDifference(circle.Parties)
                );
        }
    }

    private static string AdviseOnDifference(PartyDocument[] parties)
    {
        var known = parties.Where(static party => party.Release.Length > 0).ToArray();
        return known.DistinctBy(static party => party.Release).Count() > 1
            ? $"The hosts run different releases of OrleansPbft, and the older must update: {string.Join(", ", known.Select(static party => $"{party.Name} has {party.Release}"))}."
            : "All hosts report the same release. So a grain is not deterministic (see 'pbft docs determinism'), or a party lies.";
    }
}
