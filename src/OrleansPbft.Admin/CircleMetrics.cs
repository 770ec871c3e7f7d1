using System.Diagnostics.Metrics;

namespace OrleansPbft.Admin;

/// <summary>The gauges of a party's host.</summary>
internal static class CircleMetrics
{
    public static void Observe(Meter meter, Func<CircleStatusDocument?> read)
    {
        OfHost("pbft.circle.running", "{host}", "1 while a circle's host runs calls.", static circle =>
            circle.State == "Running" ? 1 : 0
        );
        OfHost("pbft.circle.waiting", "{batch}", "Batches of private calls that have not settled.", static circle =>
            circle.Waiting
        );
        OfParties("pbft.circle.silent", "1 for a party that confirms nothing, by pbft.peer.", static party =>
            party.IsSilent
        );
        OfParties(
            "pbft.circle.differs",
            "1 for a party that has lately confirmed another outcome, by pbft.peer.",
            static party => party.Differed is not null
        );

        void OfHost(string name, string unit, string description, Func<CircleStatusDocument, long> value) =>
            meter.CreateObservableGauge<long>(
                name,
                () => read() is { } circle ? [new(value(circle))] : [],
                unit,
                description
            );

        void OfParties(string name, string description, Func<PartyDocument, bool> isSet) =>
            meter.CreateObservableGauge(
                name,
                () =>
                    from party in read()?.Parties ?? []
                    select new Measurement<long>(
                        isSet(party) ? 1 : 0,
                        KeyValuePair.Create(PbftTelemetry.Peer, (object?)party.Name)
                    ),
                "{party}",
                description
            );
    }
}
