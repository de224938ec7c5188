package main

import "slices"

// mutants returns all mutants: one-line mistakes that this protocol, or a similar one, had or
// could have.
func mutants() []mutant {
	return slices.Concat(foundMutants(), simulatorMutants(), healerMutants(), scanMutants(), pinMutants(), snapshotMutants(), valueMutants(), livenessMutants(),
		promiseMutants(), attemptMutants(), partitionMutants(), databaseMutants(), patienceMutants(),
		turnMutants(), reignMutants(), recoveryMutants(), appendMutants(), commitMutants(),
		freshMutants(), failedTrimMutants(),
		caretakerMutants(),
		slowMutants(), gapMutants(), progressMutants(), membersMutants(), storeMutants(), nameMutants(), copyMutants(), keyMutants(),
		lookUpMutants(), indexMutants(),
		exportMutants(), tenureMutants(), plannerMutants(),
		processorMutants(), tableColumnMutants(), claimingMutants(),
		loanMutants(), boundMutants(),
		probeMutants(), formatMutants(), lastBackupMutants(), ageMutants(),
		counterMutants(), draftMutants(),
		pagingMutants(), bulkMutants(), validationMutants(), tailMutants(),
		sequencerMutants(), logicalMutants(), consumerMutants(), workerMutants(), jobMutants(), damageMutants(), historyMutants(),
		healthMutants(), holderMutants(), regionalMutants(), eraseMutants(), nearnessMutants(), linkMutants(), postgresMutants(), outboxMutants(),
		placementMutants(), machineMutants(), answerMutants(), appenderMutants(),
		independentMutants(), definitionMutants(), pendingMutants(), feedMutants(), roleMutants(),
		spaceMutants(), journalMutants(), purgeMutants(), checkpointMutants(), archiveMutants(), archiveOwnerMutants(), timelineMutants())
}
