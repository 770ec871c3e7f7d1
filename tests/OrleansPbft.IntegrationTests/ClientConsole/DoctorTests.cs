using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class DoctorTests
{
    private const long GiB = 1L << 30;

    [Fact]
    public void A_healthy_cluster_needs_no_attention()
    {
        var result = Examine(static replica => replica);

        Assert.Equal(ExitCode.Done, result.ExitCode);
        Assert.Equal(
            "Nothing needs attention.\n1 more replica may fail. Safe to stop, one at a time: replica 0, 1, 2, 3.",
            result.Text
        );
        Assert.Equal(
            """{"status":"healthy","faultTolerance":1,"safeToStop":[0,1,2,3],"findings":[]}""",
            result.Json.ToJsonString()
        );
    }

    [Theory]
    [InlineData(5, null)]
    [InlineData(6, "6 s ahead of")]
    [InlineData(-300, "5 min behind")]
    public void A_clock_is_reported_from_a_sixth_of_the_tolerated_skew(double offset, string? cause) =>
        AssertWarning(ExamineHealth(health => health with { ClockOffsetSeconds = offset }), "clock", cause);

    [Fact]
    public void An_agreed_time_in_the_future_is_reported_unless_the_clock_is_behind()
    {
        AssertWarning(
            ExamineHealth(static health => health with { AgreedTimeOffsetSeconds = 365 * 86_400 }),
            "agreed-time",
            "365 days ahead"
        );
        AssertWarning(
            ExamineHealth(static health => health with { AgreedTimeOffsetSeconds = 300, ClockOffsetSeconds = -300 }),
            "clock",
            "behind"
        );
    }

    [Theory]
    [InlineData(0.1, 5, null)]
    [InlineData(0.3, 0, "takes 300 ms")]
    [InlineData(0.001, 60, "has waited for its disk for 60 s")]
    public void A_slow_disk_is_reported(double flush, double wait, string? cause) =>
        AssertWarning(
            ExamineHealth(health => health with { Disk = new(FlushSeconds: flush, FlushWaitSeconds: wait) }),
            "disk-slow",
            cause
        );

    [Theory]
    [InlineData(2 * GiB, 20 * GiB, null)]
    [InlineData(GiB, 20 * GiB, "only 1,024 MiB left")]
    [InlineData(10 * GiB, 1000 * GiB, null)]
    [InlineData(200 << 20, 300 << 20, null)]
    [InlineData(60 << 20, 300 << 20, "only 60 MiB left")]
    public void A_disk_is_reported_before_it_is_full(long free, long size, string? cause) =>
        AssertWarning(
            ExamineHealth(health => health with { Disk = new(AvailableBytes: free, CapacityBytes: size) }),
            "disk-space",
            cause
        );

    [Theory]
    [InlineData(799, null)]
    [InlineData(800, "The state takes 800 of 1,000 MiB. Once it is full")]
    [InlineData(1001, "The state takes 1,001 of 1,000 MiB. It is full: most writes are refused. About 7 MiB are call")]
    public void A_state_near_its_quota_is_reported_once_for_the_cluster(long mebibytes, string? cause)
    {
        // The replicas are never at quite the same batch.
        var replicas = Enumerable
            .Range(0, 4)
            .Select(Healthy)
            .Select(replica =>
                replica with
                {
                    Health = replica.Health! with
                    {
                        Storage = new(
                            SizeBytes: (mebibytes - replica.Id) << 20,
                            QuotaBytes: 1000L << 20,
                            CallIdBytes: 7 << 20
                        ),
                    },
                }
            );

        AssertWarning(DoctorCommand.Describe(Status([.. replicas])), "quota", cause);
    }

    [Fact]
    public void A_member_near_its_share_of_the_quota_is_named()
    {
        StateStorageDocument storage = new(
            SizeBytes: 300L << 20,
            QuotaBytes: 1000L << 20,
            MemberBytes: new Dictionary<string, long> { ["bank"] = 401L << 19, ["shop"] = 100L << 20 },
            MemberLimitBytes: 250L << 20
        );
        var replicas = Enumerable
            .Range(0, 4)
            .Select(Healthy)
            .Select(replica => replica with { Health = replica.Health! with { Storage = storage } });

        AssertWarning(
            DoctorCommand.Describe(Status([.. replicas])),
            "member-quota",
            "The member bank has added 200.5 of its 250 MiB"
        );
    }

    [Theory]
    [InlineData(false, 0, null)]
    [InlineData(true, 0, "Replica 3 has found damage to its state, and is fetching those parts")]
    [InlineData(false, 1, "Replica 3 had damage to its state, and has repaired it.")]
    public void Damage_is_reported_also_after_its_repair(bool isDamaged, long repairs, string? cause) =>
        AssertWarning(
            ExamineHealth(health =>
                health with
                {
                    Storage = new(SizeBytes: 0, QuotaBytes: GiB, IsDamaged: isDamaged, Repairs: repairs),
                }
            ),
            "damaged",
            cause
        );

    [Fact]
    public void A_broken_link_is_reported_although_all_are_ready()
    {
        PeerHealthDocument peer = new(Id: 1, State: PeerHealthDocument.Silent, LinkProblem: "No route to host.");

        AssertWarning(
            ExamineHealth(health => health with { Peers = [peer] }),
            "link",
            "Replica 3 hears nothing from replica 1. No route to host."
        );
    }

    [Fact]
    public void The_doctor_does_not_promise_that_an_unreachable_replica_will_catch_up()
    {
        var result = ExamineHealth(static health =>
            health with
            {
                IsReady = false,
                Peers =
                [
                    .. Enumerable
                        .Range(0, 3)
                        .Select(static id => new PeerHealthDocument(id, State: PeerHealthDocument.Silent)),
                ],
            }
        );

        Assert.Equal(["link", "link", "link"], CodesOf(result));
    }

    [Theory]
    [InlineData(0, null)]
    [InlineData(-1, "Replica 3 has executed up to 9, but a different sequence of batches than replica 0, 1, 2.")]
    public void A_later_batch_with_an_earlier_time_is_reported_as_another_history(int seconds, string? cause)
    {
        var time = DateTimeOffset.UnixEpoch.AddDays(1);
        var others = Enumerable.Range(0, 3).Select(id => Healthy(id) with { AgreedTime = time });
        var ahead = Healthy(3) with { LastExecuted = 9, AgreedTime = time.AddSeconds(seconds) };

        AssertWarning(DoctorCommand.Describe(Status([.. others, ahead])), "history", cause);
    }

    [Fact]
    public void A_replica_that_stays_ahead_of_a_quorum_is_reported() =>
        AssertWarning(
            ExamineHealth(static health => health with { IsReady = false, IsAheadOfQuorum = true }),
            "history",
            "keep its journal"
        );

    [Fact]
    public void After_an_accusation_only_the_accused_replica_is_safe_to_stop()
    {
        PeerHealthDocument accused = new(Id: 1, State: PeerHealthDocument.Available, IsAccused: true);

        var result = Examine(replica =>
            replica with
            {
                Evidence = ["WrongChunk by r1"],
                Health = replica.Health! with { Peers = [accused] },
            }
        );

        AssertWarning(result, "accusation", "No more replica may fail. Safe to stop, one at a time: replica 1.");
    }

    [Fact]
    public void Another_program_is_reported_once_with_what_differs() =>
        AssertWarning(
            Examine(static replica =>
                replica with
                {
                    State = ReplicaStatusDocument.Inactive,
                    Health = null,
                    Program = "b",
                    HaltedBecause = "Purses has changed.",
                }
            ),
            "program",
            "Replica 3 has a different program than its peers. Purses has changed."
        );

    [Fact]
    public void A_diverged_state_is_reported_with_the_names_of_the_grains() =>
        AssertWarning(
            ExamineHealth(static health => health with { Divergence = new(Sequence: 128, Names: "Account/alice") }),
            "diverged",
            "128, probably in Account/alice."
        );

    [Fact]
    public void While_a_replica_is_down_no_other_replica_is_safe_to_stop()
    {
        var result = Examine(static _ => Replica(3, 0, "", "Unreachable"));

        AssertWarning(result, "unreachable", "No more replica may fail. Safe to stop, one at a time: replica 3.");
    }

    [Fact]
    public void Without_a_quorum_the_error_comes_before_its_causes()
    {
        var unready = Healthy(0).Health! with { IsReady = false, Detail = "It has no quorum." };

        var result = DoctorCommand.Describe(
            Status(
                Healthy(0) with
                {
                    Health = unready,
                },
                Healthy(1) with
                {
                    Health = unready,
                },
                Replica(2, 0, "", "Unreachable"),
                Replica(3, 0, "", "Halted")
            )
        );

        Assert.Equal(ExitCode.Failure, result.ExitCode);
        Assert.Equal(["unavailable", "unreachable", "halted"], CodesOf(result));
        Assert.EndsWith("There is no quorum. None is safe to stop.", result.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2, 0, "degraded", "Only 2 of 4 replicas answer here, but they have a quorum.")]
    [InlineData(1, 0, "unknown", "Only 1 of 4 replicas answer here, so it is unknown whether there is a quorum.")]
    [InlineData(0, 1, "unknown", "It is unknown whether the cluster works")]
    [InlineData(1, 1, "unknown", "It is unknown whether the cluster works")]
    [InlineData(0, 2, "unhealthy", "The cluster cannot execute requests.")]
    public void A_verdict_on_the_cluster_needs_f_plus_1_replicas(int ready, int unready, string verdict, string text)
    {
        var result = DoctorCommand.Describe(PartlyReached(ready, unready));

        Assert.Equal(verdict, (string?)result.Json["status"]);
        Assert.Equal(verdict == "degraded" ? ExitCode.Degraded : ExitCode.Failure, result.ExitCode);
        Assert.Contains(text, result.Text, StringComparison.Ordinal);
        Assert.Empty(result.Json["safeToStop"]!.AsArray());
        Assert.DoesNotContain("backups", result.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, "Replica 3 does not answer.")]
    [InlineData(2, "Replica 3 cannot be reached from here, but its peers hear it.")]
    public void A_replica_counts_as_heard_if_f_plus_1_peers_say_so(int ready, string cause) =>
        Assert.Contains(cause, DoctorCommand.Describe(PartlyReached(ready, 0)).Text, StringComparison.Ordinal);

    [Fact]
    public void A_silo_without_a_quorum_does_not_speak_for_the_cluster()
    {
        var own = Healthy(0).Health! with { IsReady = false, FaultTolerance = -2 };

        var result = DoctorCommand.Describe(Status(Healthy(0) with { Health = own }));

        Assert.Contains("cannot tell whether the others work without it", result.Text, StringComparison.Ordinal);
        Assert.Contains("It may be the one that is cut off.", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_silo_whose_client_lacks_connections_is_reported_with_what_that_blocks() =>
        AssertWarning(
            ExamineHealth(static health => health with { ClientProblem = "replica 1 cannot be reached." }),
            "silo-client",
            "replica 1 cannot be reached. Its HTTP API, outbox, backups and readiness for proposals need"
        );

    [Fact]
    public void A_silo_of_a_federation_reports_the_health_of_its_peers()
    {
        PeerHealthDocument peer = new(Id: 2, State: PeerHealthDocument.ClockSkew, ClockOffsetSeconds: 300);
        var own = Healthy(0).Health! with { FaultTolerance = 0, IsSafeToStop = false, Peers = [peer] };

        var result = DoctorCommand.Describe(Status(Healthy(0) with { Health = own }));

        AssertWarning(result, "clock", "The clock of replica 2 is 5 min ahead");
        Assert.EndsWith("This one is not safe to stop.", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replica_counts_as_ready_only_if_its_peers_confirm_it()
    {
        var alone = Healthy(0).Health! with { FaultTolerance = 0, IsSafeToStop = false };

        var status = Status([.. Enumerable.Range(0, 3).Select(id => Healthy(id) with { Health = alone }), Healthy(3)]);

        Assert.Equal(0, status.FaultTolerance);
        Assert.Equal([3], status.SafeToStop);
    }

    [Fact]
    public void A_status_with_any_missing_or_null_property_is_refused_or_examined()
    {
        var whole = JsonSerializer.SerializeToNode(Healthy(3), StatusJson.Default.ReplicaStatusDocument)!;
        var examined = 0;
        foreach (
            var within in (Func<JsonNode, JsonObject>[])
                [static node => node.AsObject(), static node => node["health"]!.AsObject()]
        )
        {
            foreach (var (name, _) in within(whole))
            {
                foreach (
                    var change in (Action<JsonObject>[])
                        [
                            parent => parent.Remove(name),
                            parent => parent[name] = null,
                            parent => parent[name] = new JsonArray([null]),
                        ]
                )
                {
                    var answer = whole.DeepClone();
                    change(within(answer));
                    ReplicaStatusDocument? read = null;
                    var refusal = Record.Exception(() =>
                        read = FederationStatus.Read(JsonSerializer.SerializeToUtf8Bytes(answer), new(3))
                    );

                    Assert.True(refusal is null or JsonException, $"{name}: {refusal}");
                    if (read is null)
                        continue;
                    Assert.NotEmpty(Examine(_ => read).Text);
                    examined++;
                }
            }
        }

        Assert.True(examined > 10);
    }

    [Theory]
    [InlineData("grains-unindexed", 0, null)]
    [InlineData("grains-unindexed", 2, "its getter or their migration has failed: 2.")]
    [InlineData("grains-unmigrated", 0, null)]
    [InlineData("grains-unmigrated", 2, "migration or purge has failed: 2.")]
    [InlineData("work-failed", 0, null)]
    [InlineData("work-failed", 2, "have failed, and are kept: 2.")]
    [InlineData("work-retried", 0, null)]
    [InlineData("work-retried", 2, "is tried again. The reminder Month/2.close: Closed.")]
    [InlineData("stream-gaps", 0, null)]
    [InlineData("stream-gaps", 2, "no room to keep those: 2.")]
    public void The_median_number_of_failed_grains_is_reported(string code, int count, string? cause)
    {
        var status = Status(Healthy(0), Failing(1, count), Failing(2, count), Failing(3, 99));

        AssertWarning(DoctorCommand.Describe(status), code, cause);

        ReplicaStatusDocument Failing(int id, int grains) =>
            Healthy(id) with
            {
                Health = Healthy(id).Health! with
                {
                    UnindexedGrains = code is "grains-unindexed" ? grains : null,
                    UnmigratedGrains = code is "grains-unmigrated" ? grains : null,
                    FailedWork = code is "work-failed" ? grains : null,
                    RetriedWork =
                        code is "work-retried" && grains > 0 ? $"The reminder Month/{grains}.close: Closed." : null,
                    StreamGaps = code is "stream-gaps" ? grains : null,
                },
            };
    }

    [Theory]
    [InlineData("call-ids", 79, null, null)]
    [InlineData("call-ids", 80, null, "call ids will grow from 10 to 80 MiB")]
    [InlineData("call-ids-of-client", 0, "0123456789abcdef0123456789abcdef", "cdef has no name")]
    public void Call_ids_are_reported_before_they_run_out(string code, long forecastMiB, string? client, string? cause)
    {
        var status = Status(Using(0, 0), Using(1, forecastMiB), Using(2, forecastMiB), Using(3, 999));

        AssertWarning(DoctorCommand.Describe(status), code, cause);

        ReplicaStatusDocument Using(int id, long forecast) =>
            Healthy(id) with
            {
                Health = Healthy(id).Health! with
                {
                    Storage = new(
                        SizeBytes: 30 << 20,
                        QuotaBytes: 100 << 20,
                        CallIdBytes: 10 << 20,
                        CallIdForecastBytes: forecast << 20,
                        ClientNearCallIdLimit: client,
                        IsDamaged: false,
                        Repairs: 0
                    ),
                },
            };
    }

    [Theory]
    [InlineData("work-late", 59, null)]
    [InlineData("work-late", 60, "The oldest scheduled work has waited for 60 s: Pay.")]
    [InlineData("work-held", 59, null)]
    [InlineData("work-held", 60, "Scheduled work has been held for 60 s: Pay.")]
    [InlineData("outbox-late", 59, null)]
    [InlineData("outbox-late", 600, "The oldest request of the outbox has waited for 10 min: Pay.")]
    public void The_median_age_of_waiting_work_is_shown_and_reported_from_a_minute(string code, int age, string? cause)
    {
        var status = Status(Healthy(0), Waiting(1, age), Waiting(2, age), Waiting(3, 99_999));

        AssertWarning(DoctorCommand.Describe(status), code, cause);
        Assert.Contains(
            cause ?? " for 59 s: Pay.",
            StatusView.Describe(status, new(TextReader.Null, TextWriter.Null, TextWriter.Null)).Text,
            StringComparison.Ordinal
        );

        ReplicaStatusDocument Waiting(int id, int seconds)
        {
            var work = new WaitingWorkDocument(AgeSeconds: seconds, Name: "Pay");
            var health = Healthy(id).Health!;
            return Healthy(id) with
            {
                Health = code switch
                {
                    "work-late" => health with { OldestWork = work },
                    "work-held" => health with { OldestWork = work, OldestHeld = work },
                    _ => health with { OldestRequest = work },
                },
            };
        }
    }

    [Theory]
    [InlineData(true, "for as long as such a call still hangs", "trusted code")]
    [InlineData(false, "until 1970-01-01 00:00:03Z, because the process has ended", "memory limit")]
    public void A_quarantine_is_named_once_by_status_and_doctor(bool hangs, string duration, string advice)
    {
        var status = Status(Healthy(0), Healthy(1), Refusing(2), Refusing(3));
        var cause = $"Replicas 2, 3 have A.Pay in quarantine {duration}";

        var result = DoctorCommand.Describe(status);
        AssertWarning(result, "quarantine", cause);
        Assert.Matches($"{advice}.*pbft grains quarantine end", result.Text);
        var shown = StatusView.Describe(status, new(TextReader.Null, TextWriter.Null, TextWriter.Null)).Text;
        Assert.Contains(cause, shown, StringComparison.Ordinal);

        ReplicaStatusDocument Refusing(int id)
        {
            var quarantine = new QuarantineDocument(
                HasHung: hangs,
                IsOnlyForReads: false,
                Calls: "A.Pay",
                Until: hangs ? null : DateTimeOffset.UnixEpoch.AddSeconds(id)
            );
            return Healthy(id) with { Health = Healthy(id).Health! with { Quarantines = [quarantine, null!] } };
        }
    }

    [Fact]
    public void A_throttled_client_is_named()
    {
        var throttle = new ThrottleDocument(Seconds: 3, Client: "c0ffee");

        var result = ExamineHealth(health => health with { Throttles = [throttle, null!] });

        AssertWarning(result, "throttled", "Client c0ffee was throttled for 3 s");
    }

    [Theory]
    [InlineData(0.081, "at least 81 ms")]
    [InlineData(0.005, null)]
    public void Larger_batches_are_advised_only_if_votes_are_slow(double seconds, string? cause) =>
        AssertWarning(ExamineHealth(health => health with { FullBatchVoteSeconds = seconds }), "batches-full", cause);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Determinism_is_advised_only_for_a_call_that_the_replicas_have_finished(bool isFinished)
    {
        var failed = new CallProblemDocument(
            Kind: isFinished ? CallProblemDocument.NotAgreed : CallProblemDocument.NotFinished,
            Call: "A/a.Pay",
            Sequence: 5,
            At: default
        );
        var abandoned = failed with { Kind = CallProblemDocument.Abandoned };

        var result = ExamineHealth(health =>
            health with
            {
                CallProblems = isFinished ? [failed] : [failed, abandoned],
            }
        );

        Assert.Equal(isFinished, result.Text.Contains("deterministic", StringComparison.Ordinal));
    }

    [Fact]
    public void No_other_endpoint_is_suggested_if_the_cause_of_an_unfinished_call_is_known()
    {
        var abandoned = new CallProblemDocument(
            Kind: CallProblemDocument.Abandoned,
            Call: "A/a.Pay",
            Sequence: 5,
            At: default,
            Cause: "It hangs."
        );
        var failed = abandoned with { Kind = CallProblemDocument.NotFinished, Cause = null };

        var result = ExamineHealth(health => health with { CallProblems = [failed, abandoned] });

        Assert.Contains("It hangs.", result.Text, StringComparison.Ordinal);
        Assert.DoesNotContain("--endpoint", result.Text, StringComparison.Ordinal);
    }

    /// <summary>The first replicas answer. Those that are ready hear all others, and the rest cannot be reached.</summary>
    private static StatusDocument PartlyReached(int ready, int unready)
    {
        return Status([.. Enumerable.Range(0, 4).Select(Describe)]);

        ReplicaStatusDocument Describe(int id) =>
            id >= ready + unready
                ? Replica(id, 0, "", FederationStatus.Unreachable)
                : Healthy(id) with
                {
                    Health = Healthy(id).Health! with
                    {
                        IsReady = id < ready,
                        Peers =
                        [
                            .. from peer in Enumerable.Range(0, 4)
                            where id < ready && peer != id
                            select new PeerHealthDocument(Id: peer, State: PeerHealthDocument.Available),
                        ],
                    },
                };
    }

    private static ReplicaStatusDocument Healthy(int id) =>
        Replica(id, 5, "aa") with
        {
            Member = $"replica-{id}",
            Program = "a",
            Health = new(IsReady: true, Detail: "", FaultTolerance: 1, IsSafeToStop: true, MaxClockSkewSeconds: 30),
        };

    private static CommandOutput Examine(Func<ReplicaStatusDocument, ReplicaStatusDocument> changeLast) =>
        DoctorCommand.Describe(Status(Healthy(0), Healthy(1), Healthy(2), changeLast(Healthy(3))));

    private static CommandOutput ExamineHealth(Func<ReplicaHealthDocument, ReplicaHealthDocument> changeLast) =>
        Examine(replica => replica with { Health = changeLast(replica.Health!) });

    private static string[] CodesOf(CommandOutput result) =>
        [.. result.Json["findings"]!.AsArray().Select(static finding => (string)finding!["code"]!)];

    /// <summary>Asserts that there is exactly this warning, or none if <paramref name="cause"/> is null.</summary>
    private static void AssertWarning(CommandOutput result, string code, string? cause)
    {
        Assert.Equal(cause is null ? [] : [code], CodesOf(result));
        Assert.Equal(cause is null ? ExitCode.Done : ExitCode.Degraded, result.ExitCode);
        Assert.Contains(cause ?? "Nothing needs attention.", result.Text, StringComparison.Ordinal);
    }
}
